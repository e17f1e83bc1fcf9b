"""Turns the guest into a Kubernetes node, with a real kubelet, containerd and runc."""

import hashlib
import io
import json
import os
import re
import shutil
import tarfile
from collections.abc import Iterable
from pathlib import Path

from chart.api_server import ApiServer
from cluster import STAGE
from containers.manifests import NODE
from matrix.guest import Guest
from tools import run

RUNTIME = Path(os.environ.get("APPENDFS_CONTAINERD", ""))  # unpacked by `./dev matrix kubelet`
ADDRESS, POD_NETWORK = "192.0.2.2", "198.51.100.0/24"
PAUSE_IMAGE = "registry.example/pause:1"
SNAPSHOT = "/var/lib/containerd/io.containerd.snapshotter.v1.overlayfs/snapshots/1/fs"

CONTAINERD_CONFIG = f"""
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{PAUSE_IMAGE}"
cni = {{bin_dir = "/opt/node/cni", conf_dir = "/opt/node/net.d"}}
[timeouts]
"io.containerd.timeout.shim.cleanup" = "5m"
"io.containerd.timeout.shim.load" = "5m"
"io.containerd.timeout.shim.shutdown" = "5m"
"io.containerd.timeout.task.state" = "5m"
"""
KUBELET_CONFIG = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
    "cgroupDriver": "cgroupfs", "enableServer": False, "makeIPTablesUtilChains": False,
    "authentication": {"webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"},
    "resolvConf": "", "runtimeRequestTimeout": "15m", "localStorageCapacityIsolation": False,
    "evictionHard": {}, "imageGCHighThresholdPercent": 100, "syncFrequency": "20s",
}
CNI_CONFIG = {"cniVersion": "0.4.0", "name": "pods", "plugins": [{
    "type": "bridge", "isGateway": True,
    "ipam": {"type": "host-local", "subnet": POD_NETWORK, "routes": [{"dst": "0.0.0.0/0"}]},
}]}
# Importing real layers takes minutes under emulation. All images therefore share one empty layer,
# and the programs are mounted over its snapshot.
START_SCRIPT = f"""
set -e
export PATH=/opt/node/bin:$PATH
modprobe -a overlay bridge veth fuse
echo 1 >/proc/sys/net/ipv4/ip_forward
[ ! -d {SNAPSHOT} ] || mount --bind /opt/node/image {SNAPSHOT}
systemd-run --unit containerd -p Delegate=yes -p KillMode=process -E PATH \\
  containerd --config /opt/node/containerd.toml
if [ ! -d {SNAPSHOT} ]; then
  ctr --connect-timeout 5m -n k8s.io images import /opt/node/images.tar
  mount --bind /opt/node/image {SNAPSHOT}
fi
systemd-run --unit kubelet -p Restart=always -E PATH kubelet --config /opt/node/kubelet.json \\
  --kubeconfig /opt/node/kubeconfig --hostname-override {NODE} --node-ip {ADDRESS} \\
  --housekeeping-interval 2m -v 2
"""


def write_images(path: Path, names: Iterable[str]) -> None:
    """Writes an OCI archive. A container without a command of its own sleeps."""
    with tarfile.open(path, "w") as archive:
        def add(name: str, data: bytes) -> None:
            member = tarfile.TarInfo(name)
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))

        def blob(kind: str, content: object) -> dict[str, object]:
            data = content if isinstance(content, bytes) else json.dumps(content).encode()
            digest = hashlib.sha256(data).hexdigest()
            add(f"blobs/sha256/{digest}", data)
            return {"mediaType": f"application/vnd.oci.image.{kind}",
                    "digest": f"sha256:{digest}", "size": len(data)}

        layer = blob("layer.v1.tar", bytes(1024))
        config = blob("config.v1+json", {
            "architecture": "amd64", "os": "linux",
            "rootfs": {"type": "layers", "diff_ids": [layer["digest"]]},
            "config": {"Env": ["PATH=/usr/sbin:/usr/bin:/bin"], "Entrypoint": [
                "/bin/sh", "-c", "trap exit TERM; sleep 1000000 & wait", "sh"
            ]},
        })
        manifest = blob(
            "manifest.v1+json", {"schemaVersion": 2, "config": config, "layers": [layer]}
        )
        add("oci-layout", b'{"imageLayoutVersion": "1.0.0"}')
        add("index.json", json.dumps({"schemaVersion": 2, "manifests": [
            manifest | {"annotations": {"io.containerd.image.name": name}} for name in names
        ]}).encode())


def fill_image(root: Path) -> None:
    """Adds the driver's programs, their libraries and a shell."""
    for directory in ("bin", "usr/sbin"):
        (root / directory).mkdir(parents=True)
    shutil.copy(RUNTIME / "bin/busybox", root / "bin")
    for name in ("sh", "sleep", "cat", "rm"):
        (root / "bin" / name).symlink_to("busybox")
    for name in ("appendfs-csi", "mount.appendfs"):
        program = STAGE / "sbin" / name
        run("strip", "-o", root / "usr/sbin" / name, program)
        # The image has no ld.so.cache, so only libraries in the default directories would be found.
        libraries = run("/lib64/ld-linux-x86-64.so.2", "--inhibit-cache", "--list", program).stdout
        run("cp", "-L", "--parents", *re.findall(r"/\S+", libraries), root)


class KubeletNode:
    def __init__(self, guest: Guest, server: ApiServer, directory: Path, images: set[str]) -> None:
        self._guest, self._disk = guest, directory / "node.qcow2"
        files = directory / "node"
        for name in ("bin", "net.d"):
            (files / name).mkdir(parents=True)
        for program in ("bin/containerd", "bin/containerd-shim-runc-v2", "bin/ctr", "sbin/runc"):
            shutil.copy(RUNTIME / "usr" / program, files / "bin")
        shutil.copy(str(shutil.which("kubelet")), files / "bin")
        shutil.copytree(RUNTIME / "usr/lib/cni", files / "cni")
        shutil.copy(server.certificate, files)
        fill_image(files / "image")
        write_images(files / "images.tar", images | {PAUSE_IMAGE})
        for name, text in {
            "containerd.toml": CONTAINERD_CONFIG, "kubelet.json": json.dumps(KUBELET_CONFIG),
            "net.d/pods.conflist": json.dumps(CNI_CONFIG), "start.sh": START_SCRIPT,
            "kubeconfig": server.kubeconfig("node"),
        }.items():
            (files / name).write_text(text)
        run("mke2fs", "-q", "-t", "ext4", "-d", files, directory / "node.raw", "1G")
        run("qemu-img", "create", "-f", "qcow2", "-F", "raw", "-b", "node.raw", self._disk)
        shutil.rmtree(files)
        run(*guest.enter, "ip", "route", "add", POD_NETWORK, "via", ADDRESS)

    def boot(self) -> None:
        self._guest.boot("3G", self._disk)
        self._guest.shell("mkdir -p /opt/node; mount -r /dev/vdb /opt/node; sh /opt/node/start.sh")

    def signal_kubelet(self, name: str) -> None:
        self._guest.shell(f"systemctl kill --kill-whom main --signal {name} kubelet")
