"""Lifecycle rules of the bucket that delete the archive's objects, or take them offline."""

import json
import random
from pathlib import Path

import pytest

from archive.buckets import (
    EXPIRATION, GARAGE, MINIO, FakeBucket, Garage, Minio, S3Objects, lifecycle_of, lifecycle_rule,
    write_archive_file,
)
from archive.minio_keys import needs_minio, temporary_keys
from archive.sites import MakeCluster, archive_of, await_tier, start_site
from cluster import Cluster
from harness.logs import append_synced
from tools import wait_until

UNHEALTHY = 7
DENIED = 403, b"<Error><Code>AccessDenied</Code></Error>"
TAG = "<Tag><Key>kind</Key><Value>temporary</Value></Tag>"


def transition(storage_class: str, element: str = "Transition") -> str:
    return f"<{element}><Days>9</Days><StorageClass>{storage_class}</StorageClass></{element}>"


def problems_of(cluster: Cluster) -> set[str]:
    return {one["kind"] for one in cluster.json("admin", "status", check=False)["problems"]}


def assert_keeps_replicas(cluster: Cluster, path: str) -> None:
    """Tiering seals a parked chunk once it is old, and its next run would make the chunk cold. So
    each further file that it seals proves another run."""
    await_tier(cluster, path, "archived")
    for number in range(2):
        append_synced(cluster.m / f"{path[1:]}.{number}", b"a line\n")
        await_tier(cluster, f"{path}.{number}", "archived")
    (chunk,) = cluster.admin_file(path)["chunks"]
    assert (chunk["tier"], len(chunk["replicas"])) == ("archived", 3)


@pytest.mark.slow
@pytest.mark.skipif(not (MINIO.exists() and GARAGE.exists()), reason="./dev setup installs them")
@pytest.mark.parametrize("kind", [Minio, Garage])
def test_expiration_before_and_after_data_has_become_cold(
    make_cluster: MakeCluster, tmp_path: Path, kind: type[Minio] | type[Garage]
) -> None:
    server, file = kind(tmp_path), tmp_path / "archive.conf"
    objects = S3Objects(server.settings())
    harmful = lifecycle_of(lifecycle_rule(EXPIRATION))
    harmless = lifecycle_of(lifecycle_rule(EXPIRATION, "<Prefix>other/</Prefix>"),
                            lifecycle_rule(EXPIRATION, status="Disabled", name="off"))
    cause = "rule 'old' deletes the archive's objects after 30 days"
    with server.running():
        write_archive_file(file, server.settings())
        cluster = start_site(make_cluster, file, closed=False)
        assert cluster.json("archive", "verify")["archive"]["warnings"] == []
        objects.set_lifecycle(harmful)
        for command in (("check",), ("/web", "--cold-after", "1s")):
            refused = cluster.cli("archive", *command, check=False)
            assert refused.returncode != 0 and cause in refused.stderr
        assert cause in cluster.cli("archive", "verify").stdout  # a warning, without file data

        objects.set_lifecycle(harmless)
        cluster.cli("archive", "/web", "--cold-after", "1s")
        append_synced(cluster.m / "web" / "early", b"early\n")
        await_tier(cluster, "/web/early", "cold")

        objects.set_lifecycle(harmful)
        wait_until(lambda: "cold-data-at-risk" in problems_of(cluster))
        append_synced(cluster.m / "web" / "late", b"late\n")
        assert_keeps_replicas(cluster, "/web/late")
        verified = cluster.cli("archive", "verify", check=False)
        assert verified.returncode == UNHEALTHY and cause in verified.stdout
        assert cause in cluster.cli("admin", "events", "--kind", "archive-lifecycle").stdout

        cluster.cli("archive", "/web", "--cold-after", "off")
        await_tier(cluster, "/web/early", "archived")
        wait_until(lambda: problems_of(cluster) == {"archive-lifecycle"})
        assert cause in cluster.cli("archive", "/web", "--cold-after", "1s", check=False).stderr
        objects.set_lifecycle(harmless)
        cluster.cli("archive", "/web", "--cold-after", "1s")
        await_tier(cluster, "/web/late", "cold")
        cluster.wait_healthy()


@pytest.mark.slow
@needs_minio
def test_key_that_may_not_read_the_rules_goes_by_the_header(
    make_cluster: MakeCluster, tmp_path: Path
) -> None:
    minio, file = Minio(tmp_path), tmp_path / "archive.conf"
    objects = S3Objects(minio.settings())
    with minio.running():
        keys = temporary_keys(minio, "s3:ListBucket", "s3:GetObject", "s3:PutObject",
                              "s3:DeleteObject")
        (tmp_path / "keys.json").write_text(json.dumps(keys))
        write_archive_file(file, minio.settings())
        cluster = start_site(make_cluster, file, closed=False)
        cluster.cli("archive", "/web", "--cold-after", "1s")
        append_synced(cluster.m / "web" / "first", b"a line\n")
        await_tier(cluster, "/web/first", "cold")
        # As after an upgrade from 0.3.0: there is cold data, and the leader has never read a rule.
        cluster.stop()
        write_archive_file(file, {"endpoint": minio.settings()["endpoint"], "bucket": "logs",
                                  "credential-process": f"cat {tmp_path}/keys.json"})
        cluster.start()
        wait_until(lambda: archive_of(cluster)["warnings"])
        objects.set_lifecycle(lifecycle_of(lifecycle_rule(EXPIRATION)))
        assert "rule 'old' deletes" in cluster.cli("archive", "check", check=False).stderr

        # Only the header of the medium file shows this rule.
        sizes = ("<And><ObjectSizeGreaterThan>50000</ObjectSizeGreaterThan>"
                 "<ObjectSizeLessThan>60000</ObjectSizeLessThan></And>")
        objects.set_lifecycle(lifecycle_of(lifecycle_rule(EXPIRATION, sizes)))
        accepted = cluster.cli("archive", "/web", "--cold-after", "1s")
        assert "allow s3:GetLifecycleConfiguration" in accepted.stderr
        for name, size in (("small", 10), ("large", 100_000)):
            append_synced(cluster.m / "web" / name, random.randbytes(size))
        for name in ("small", "large"):
            await_tier(cluster, f"/web/{name}", "cold")
        cluster.wait_healthy()
        append_synced(cluster.m / "web" / "medium", random.randbytes(52_000))
        wait_until(lambda: "rule 'old' deletes" in archive_of(cluster)["lifecycle_problem"])
        assert_keeps_replicas(cluster, "/web/medium")
        assert cluster.cli("archive", "verify", check=False).returncode == UNHEALTHY
        objects.request("?lifecycle=", "-X", "DELETE")
        await_tier(cluster, "/web/medium", "cold")
        cluster.wait_healthy()


def test_check_judges_filters_actions_and_servers(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path
) -> None:
    write_archive_file(archive_file, bucket.settings() | {"prefix": "site"})
    cluster = start_site(make_cluster, archive_file, closed=False)
    top = wait_until(lambda: bucket.keys("catalogues"))[0].partition("/catalogues/")[0]

    def check(status: int, body: bytes) -> tuple[str, str]:
        """Returns the error and the warnings."""
        bucket.lifecycle = status, body
        result = cluster.json("archive", "check", check=False)
        return result["tests"][-1]["error"], "".join(result["warnings"])

    harmless = [
        lifecycle_rule(EXPIRATION, status="Disabled"),
        lifecycle_rule(EXPIRATION, "<Prefix>site2</Prefix>"),
        lifecycle_rule(EXPIRATION, f"<Prefix>{top}/checks/</Prefix>"),
        lifecycle_rule(EXPIRATION, f"<And><Prefix>site</Prefix>{TAG}</And>"),
        f"<Rule><Prefix>other</Prefix><Status>Enabled</Status>{EXPIRATION}</Rule>",
        lifecycle_rule(transition("STANDARD_IA") + transition("GLACIER_IR")),
        lifecycle_rule(transition("GLACIER", "NoncurrentVersionTransition")),
        lifecycle_rule(EXPIRATION, TAG),
    ]
    assert check(200, lifecycle_of(*harmless)) == ("", "")
    for action, condition, cause in (
        (EXPIRATION, "<Prefix>si</Prefix>", "after 30 days"),
        (EXPIRATION, f"<Prefix>{top}/data/00</Prefix>", "after 30 days"),
        (EXPIRATION, "<ObjectSizeGreaterThan>999999</ObjectSizeGreaterThan>", "after 30 days"),
        ("<Expiration><Date>2040-01-01T00:00:00Z</Date></Expiration>", "", "from 2040-01-01"),
        (transition("GLACIER") + transition("STANDARD_IA"), "", "GLACIER after 9 days"),
        ("<Expiration><Weeks>2</Weeks></Expiration>", "", "condition that is unknown"),
        (transition("DEEP_ARCHIVE"), "", "offline storage class DEEP_ARCHIVE"),
    ):
        assert cause in check(200, lifecycle_of(*harmless, lifecycle_rule(action, condition)))[0]
    google = "<Rule><Action><Delete/></Action><Condition><Age>30</Age></Condition></Rule>"
    for unknown in google, lifecycle_rule("<Shred><Days>3</Days></Shred>"):
        assert "condition that is unknown" in check(200, lifecycle_of(unknown))[0]
    for status, body, warning in (
        (200, lifecycle_of(lifecycle_rule(transition("WARM"))), "unknown storage class WARM"),
        (200, lifecycle_of(lifecycle_rule(EXPIRATION, f"<Prefix>{top}/cat</Prefix>")),
         "deletes catalogues"),
        (501, b"<Error><Code>NotImplemented</Code></Error>", "does not report"),
        (200, b"", "does not report"),
        (405, b"", "does not report"),
        (200, b"<ListBucketResult/>", "does not report"),
    ):
        error, warnings = check(status, body)
        assert not error and warning in warnings


def test_header_counts_unless_its_rule_expires_only_old_versions(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path
) -> None:
    """Ceph's gateway announces such a rule for current objects too."""
    cluster = start_site(make_cluster, archive_file, closed=False)
    cluster.cli("archive", "/web")
    append_synced(cluster.m / "web" / "log", b"a line\n")
    cluster.cli("archive", "sync")
    versions = "<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays>" \
        "</NoncurrentVersionExpiration>"
    bucket.lifecycle = 200, lifecycle_of(lifecycle_rule(versions, name="versions"))
    for rule, is_harmless in ("versions", True), ("another", False):
        bucket.extra_headers = {
            "x-amz-expiration": f'expiry-date="Sun, 01 Jan 2040 00:00:00 GMT", rule-id="{rule}"'}
        assert (cluster.cli("archive", "check", check=False).returncode == 0) == is_harmless


@pytest.mark.slow
def test_failing_lifecycle_api_keeps_the_replicas_but_a_missing_one_does_not(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path
) -> None:
    cluster = start_site(make_cluster, archive_file, closed=False)
    cluster.cli("archive", "/web", "--cold-after", "1s")
    bucket.lifecycle = 200, b"<LifecycleConfiguration><Rule>"
    append_synced(cluster.m / "web" / "log", b"a line\n")
    wait_until(lambda: "lifecycle rules cannot be checked" in archive_of(cluster)["problem"])
    assert cluster.admin_file("/web/log")["chunks"][0]["tier"] != "cold"
    assert "cannot be checked" in cluster.cli("archive", "verify", check=False).stderr
    bucket.lifecycle = 501, b""
    await_tier(cluster, "/web/log", "cold")
    cluster.wait_healthy()


@pytest.mark.slow
def test_denied_rules_keep_the_replicas(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path
) -> None:
    bucket.lifecycle = DENIED
    cluster = start_site(make_cluster, archive_file, closed=False)
    cluster.cli("archive", "/web", "--cold-after", "1s")
    for path in ("/web/never-allowed", "/web/no-longer-allowed"):
        bucket.lifecycle = DENIED
        cluster.cli("append", path, input="a line\n")
        wait_until(lambda: "s3:GetLifecycleConfiguration" in archive_of(cluster)["problem"])
        await_tier(cluster, path, "archived")
        bucket.lifecycle = 200, lifecycle_of()
        await_tier(cluster, path, "cold")
        cluster.wait_healthy()


@pytest.mark.slow
@pytest.mark.parametrize("response", [DENIED, (404, b"")], ids=["denied", "bare-404"])
def test_rule_that_can_no_longer_be_read_still_counts(
    make_cluster: MakeCluster, bucket: FakeBucket, archive_file: Path, response: tuple[int, bytes]
) -> None:
    cluster = start_site(make_cluster, archive_file, closed=False)
    cluster.cli("archive", "/web", "--cold-after", "1s")
    bucket.lifecycle = 200, lifecycle_of(lifecycle_rule(transition("GLACIER")))
    wait_until(lambda: "archive-lifecycle" in problems_of(cluster))
    bucket.lifecycle = response
    append_synced(cluster.m / "web" / "log", b"a line\n")
    assert_keeps_replicas(cluster, "/web/log")
    bucket.lifecycle = 200, lifecycle_of()
    await_tier(cluster, "/web/log", "cold")
