"""Checks which part of the source may include what.

usage: include_rule.py ROOT

Prints one line per offence; exit code 1 if there is one. A new adapter is
added to ADAPTERS here, where the next reader can see how many there are.
"""

import fnmatch
import os
import re
import sys
from collections.abc import Iterator

# part → parts it may include from, besides itself
MAY_INCLUDE: dict[str, set[str]] = {
    "proto": set(),
    "common": {"proto"},
    "master": {"common", "proto"},
    "chunkserver": {"common", "proto"},
    "client": {"common", "proto"},
    "fuse": {"client", "common", "proto"},
    "cli": {"client", "common", "proto"},
    "csi": {"cli", "client", "common", "fuse", "proto"},
}

# part → its folders, from the highest layer to the lowest. A file may include headers of its own
# folder and of later ones, so folders cannot form a cycle. "." is the part's top folder.
LAYERS: dict[str, list[str]] = {
    "common": [
        "s3",
        "web", "search", "http", "rpc", "link", "security", "config", "lease", "os", "util", ".",
    ],
    "master": [
        "server", "services", "monitoring/pages", "monitoring/preview", "monitoring", "calls",
        "activity", "expiry", "rotation", "archive",
        "jobs", "auth", "raft", "raft/etcd", "chunks/manager", "chunks/status", "chunks/fleet",
        "chunks/registry", "chunks/tails", "chunks/merging", "chunks/digests", "chunks/repair",
        "chunks/recovery", "chunks/cluster", "chunks", "sessions", "storage", "state/ops", "state",
        "tables", "base",
    ],
    "chunkserver": [
        ".", "monitoring", "rpc", "archive", "compression", "search", "engine", "store/disks",
        "store/scrub", "store/core", "store/journal", "store/compressed", "store", "core",
    ],
    "client": [
        "c", "c/include", "search", "follow", "offline", "impl", "meta", "read", "append", "spool",
        "rpc", "restart", ".",
    ],
    "fuse": ["daemon", "keeper", "ops", "inotify", "state", "files", "kernel"],
    "cli": [".", "cluster", "console", "admin", "files", "policy", "copy", "mounts", "support"],
    "csi": [".", "bootstrap", "controller", "node", "base"],
}

# library → (what including it looks like, the only files that may)
ADAPTERS = {
    "gRPC": (
        r"grpc.*|proto/.*\.grpc\.pb\.h|common/rpc/.*",
        [
            "common/rpc/*",
            "chunkserver/chunkserver_process.cc",
            "chunkserver/rpc/*_service.*",
            "chunkserver/rpc/grpc_*_client.cc",
            "cli/support/chunkserver_admin_client.cc",
            "cli/support/master_admin_client.cc",
            "cli/mounts/mount_client.cc",
            "client/rpc/lock_client.cc",
            "fuse/daemon/control_service.cc",
            "master/archive/grpc_transfers.cc",
            "master/chunks/cluster/grpc_server_client.cc",
            "master/server/leader_state.cc",
            "master/server/master_process.cc",
            "master/server/master_port.cc",
            "master/services/*_service.*",
            "master/services/backup_sender.*",
            "master/services/masters_client.cc",
            "master/services/cancellable_reactor.h",
            "master/services/stream_writer.h",
            "master/services/reply.h",
            "master/services/retention_check.h",
            "csi/base/requests.h",
            "csi/*_service.h",
            "csi/plugin_server.cc",
        ],
    ),
    "Asio": (
        r"asio\.hpp|asio/.*",
        [
            "common/link/*.cc",
            "common/link/dialer.h",
            "common/link/handshake*.h",
            "common/link/resolver.h",
            "common/link/tcp_link.h",
        ],
    ),
    "OpenSSL": (
        r"openssl/.*|common/security/(openssl|pem)\.h",
        [
            "chunkserver/engine/replica_sha256.cc",
            "common/s3/signer.cc",
            "common/security/certificate_authority.cc",
            "common/security/certificate.cc",
            "common/security/identity.cc", "common/security/external_pki.cc",
            "common/security/openssl.h",
            "common/security/pem.*",
            "common/security/secrets.cc",
            "common/security/tls_*",
        ],
    ),
    "libfuse": (
        r"fuse\.h|fuse3/.*|fuse_.*\.h|fuse/ops/(late_)?reply\.h",
        [
            "fuse/ops/deferred_reply.h",
            "fuse/ops/open_node.*",
            "fuse/ops/operations*",
            "fuse/ops/outage_guard.*",
            "fuse/ops/page_fills.*",
            "fuse/ops/reply.*",
            "fuse/daemon/session.*",
        ],
    ),
    "HTTP and Prometheus": (
        r"httplib\.h|prometheus/.*",
        [
            "chunkserver/monitoring/server_metrics.*",
            "common/http/*",
            "fuse/daemon/mount_metrics.*",
            "master/monitoring/call_metrics.*",
            "master/monitoring/master_metrics.*",
        ],
    ),
    "RocksDB": (
        r"rocksdb/.*",
        [
            "master/raft/rocksdb_*",
            "master/storage/rocksdb_*",
        ],
    ),
    "libcurl": (r"curl/.*", ["common/s3/curl_transport.cc"]),
    "expat": (r"expat\.h", ["common/s3/xml_elements.cc"]),
    "RE2": (
        r"re2/.*",
        [
            "client/search/compiled_regex.cc",
            "common/search/line_pattern.cc",
        ],
    ),
    "compression libraries": (
        r"zlib\.h|zstd.*\.h|lzma\.h|bzlib\.h|lz4.*\.h",
        [
            "chunkserver/store/compressed/zstd_frames.cc",
            "client/search/decompressor.cc",
            "master/archive/catalogue_codec.cc",
        ],
    ),
}

# What programs load or include as the C interface: files → the only things that these may include,
# besides the C library and those headers of the C++ one that need nothing at run time.
C_HEADERS = r"c(errno|stddef|stdint|stdio|stdlib|string)"
C_ONLY = {
    "client/c/include/appendfs.h": r"std(int|def)\.h|sys/types\.h",
    "client/c/shim.cc": r"client/c/(loader|last_error|include/appendfs)\.h|common/version\.h",
    "common/version.*": r"common/version\.h",
    "client/c/loader.*": r"client/c/(calls|loader|last_error)\.h|dlfcn\.h|pthread\.h|atomic|"
    + C_HEADERS,
    "client/c/last_error.*": r"client/c/last_error\.h|" + C_HEADERS,
    "client/c/calls.h": r"client/c/include/appendfs\.h|" + C_HEADERS,
}

INCLUDE = re.compile(r'^\s*#\s*include\s*[<"]([^>"]+)[>"]', re.MULTILINE)


def sources(root: str) -> Iterator[str]:
    for part in MAY_INCLUDE:
        for directory, _, names in os.walk(os.path.join(root, part)):
            for name in sorted(names):
                if name.endswith((".h", ".cc")):
                    yield os.path.relpath(os.path.join(directory, name), root)


def layer_offences_of(path: str, text: str) -> Iterator[str]:
    part = path.split("/", 1)[0]
    layers = LAYERS[part]
    folder = os.path.relpath(os.path.dirname(path), part)
    if folder not in layers:
        yield f"{path}: add the folder {folder} to LAYERS"
        return
    for included in INCLUDE.findall(text):
        other = os.path.relpath(os.path.dirname(included) or ".", part)
        if other in layers[:layers.index(folder)]:
            yield f"{path}: {included} is in a higher layer; move the declaration down"


def offences_of(path: str, text: str) -> Iterator[str]:
    part = path.split("/", 1)[0]
    for included in INCLUDE.findall(text):
        other = included.split("/", 1)[0]
        if other in MAY_INCLUDE and other != part and other not in MAY_INCLUDE[part]:
            yield f"{path}: {part} must not include {included} of {other}"
        if other == "tests":
            yield f"{path}: a product file must not include {included}"
        for files, allowed in C_ONLY.items():
            if fnmatch.fnmatch(path, files) and not re.fullmatch(allowed, included):
                yield f"{path}: libappendfs.so.1 needs only the C library, and this is {included}"
        for library, (looks, adapters) in ADAPTERS.items():
            if re.fullmatch(looks, included) and not any(
                    fnmatch.fnmatch(path, adapter) for adapter in adapters):
                yield f"{path}: only adapters see {library}, this file includes {included}"


def check(root: str) -> list[str]:
    found: list[str] = []
    for path in sources(root):
        with open(os.path.join(root, path), encoding="utf-8") as file:
            text = file.read()
        found += offences_of(path, text)
        found += layer_offences_of(path, text)
    return found


def main() -> int:
    found = check(sys.argv[1])
    print("\n".join(found), end="\n" if found else "")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
