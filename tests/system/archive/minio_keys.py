"""Temporary keys from a real MinIO server."""

import json
import re

import pytest

from archive.buckets import MINIO, Minio
from tools import run

needs_minio = pytest.mark.skipif(
    not MINIO.exists(), reason="./dev setup installs MinIO with micromamba"
)


def temporary_keys(minio: Minio, *actions: str) -> dict[str, object]:
    """Keys from MinIO's AssumeRole, as a credential process prints them. `actions` limit them."""
    statement = {"Effect": "Allow", "Action": actions or ["s3:*"], "Resource": ["arn:aws:s3:::*"]}
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    xml = run(
        "curl", "-fsS", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:sts",
        "--user", f"tester:{minio.secret}", "-d", "Action=AssumeRole&Version=2011-06-15",
        "--data-urlencode", f"Policy={policy}", f"http://127.0.0.1:{minio.port}/",
    ).stdout
    names = "AccessKeyId|SecretAccessKey|SessionToken|Expiration"
    return {"Version": 1, **dict(re.findall(f"<({names})>(.*?)</", xml))}
