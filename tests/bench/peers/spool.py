"""Waits until `logger` mounts have delivered their lines. Without that wait, a workload would
measure only the host's disk."""

import contextlib
import http.client
import time

# One for each mount. Starting `appendfs mount-stats` would add tens of milliseconds to a workload.
METRICS_ADDRESSES = ("127.0.0.1:9601", "127.0.0.1:9602")
GAUGES = ("appendfs_mount_queued_bytes", "appendfs_mount_spooled_bytes")


def undelivered_bytes(address: str) -> float:
    with contextlib.closing(http.client.HTTPConnection(address, timeout=60)) as connection:
        connection.request("GET", "/metrics")
        lines = connection.getresponse().read().decode().splitlines()
    values = [float(line.split()[-1]) for line in lines if line.startswith(GAUGES)]
    assert len(values) == len(GAUGES), f"{address} does not report {GAUGES}"
    return sum(values)


def await_drained() -> None:
    start = time.monotonic()
    for address in METRICS_ADDRESSES:
        while left := undelivered_bytes(address):
            waited = time.monotonic() - start
            assert waited < 600, f"the mount at {address} still holds {left:.0f} bytes"
            time.sleep(0.005 + waited / 50)  # wait_until would overshoot by up to a tenth
