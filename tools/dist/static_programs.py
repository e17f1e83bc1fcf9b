"""Links appendfs and mount.appendfs statically, so that they need only the kernel."""

from pathlib import Path

from linking import SOURCE, inputs_of, libraries_of, link, output_of, write_notices

PROGRAMS = {"cli/appendfs": "bin/appendfs", "fuse/daemon/mount.appendfs": "sbin/mount.appendfs"}
DEPENDENCIES = ("grpc++", "protobuf", "libglog", "libisal", "openssl", "fuse3", "cpp-httplib",
                "prometheus-cpp-core", "libzstd", "liblzma", "liblz4")
# The packages that build_archives.sh builds from source.
REBUILT = ("libisal-dev", "prometheus-cpp-dev", "libcpp-httplib-dev", "libgoogle-glog-dev")


def build_programs(build: Path, out: Path) -> None:
    archives = build / "dist-archives"
    output_of(SOURCE / "tools/dist/build_archives.sh", archives)
    libraries = [option for option in libraries_of(*DEPENDENCIES) if option != "-lunwind"]
    used: set[Path] = set()
    for target, installed in PROGRAMS.items():
        # The futex shim is compiled again, in its variant for static programs.
        inputs = [path for path in inputs_of(build, target) if "wait_clock" not in path.name]
        used |= link(
            out / installed, "-static-pie", "-std=c++23", "-O2", f"-I{SOURCE}",
            "-DAPPENDFS_STATIC", "-Wl,--wrap=syscall", SOURCE / "common/os/futex_monotonic_shim.cc",
            SOURCE / "tools/dist/builtin_name_services.cc", *inputs,
            f"-L{archives}", "-lgrpc++_reflection", "-lbz2", *libraries,
        )
    (out / "sbin/mount.fuse.appendfs").symlink_to("mount.appendfs")
    header_only = ("libasio-dev", "libcli11-dev", "nlohmann-json3-dev")
    write_notices(out / "share/doc/appendfs/third-party", used, REBUILT + header_only)
