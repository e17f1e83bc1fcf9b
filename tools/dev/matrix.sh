# Sourced by ./dev: the tests that are too slow for CI, mostly on other distributions and processors.

MATRIX_JOBS=(faults runbooks client packages upgrade mount systemd containers kubelet trixie latest arm64)
# The previous release, 0.6.0.
UPGRADE_FROM=010cd7c3

matrix_tests() {
  APPENDFS_MATRIX=1 pytest_system "matrix-$1" "tests/system/matrix/test_$1.py" ''
}

matrix_faults() {
  APPENDFS_MATRIX=1 pytest_system matrix-faults tests/system/faults '' "${PARALLEL_PYTEST[@]}"
}

STOCK_PACKAGES=(
  systemd-sysv dbus cron logrotate fuse3 curl bsdutils nginx rsyslog postgresql exim4
  fail2ban python3-pyinotify logwatch logcheck jq
)

# Installs a Debian host with services as they are packaged. The packages stay in its cache, so that
# a test can install them again.
make_stock_host() {
  local root=$BUILD-bookworm/stock
  [ ! -d "$root" ] || return 0
  bootstrap_suite bookworm
  note "installing ${STOCK_PACKAGES[*]} into $root"
  rm -rf --one-file-system "$root.partial"
  cp -a "$BUILD-bookworm/base" "$root.partial"
  printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root.partial/usr/sbin/policy-rc.d"
  DEBIAN_FRONTEND=noninteractive unshare --pid --fork --root "$root.partial" --mount-proc sh -ec \
    "apt-get update; apt-get install -y --no-install-recommends ${STOCK_PACKAGES[*]}" \
    >"$root.log" 2>&1 </dev/null || die "apt-get failed; its output is in $root.log"
  rm "$root.partial/usr/sbin/policy-rc.d"
  mv "$root.partial" "$root"
}

matrix_runbooks() {
  install_packages rclone
  make_stock_host
  APPENDFS_MATRIX=1 pytest_system matrix-runbooks tests/system/runbooks '' "${PARALLEL_PYTEST[@]}"
}

matrix_client() {
  local suite
  for suite in bullseye bookworm trixie; do
    bootstrap_suite $suite
  done
  ./dev dist
  matrix_tests client
}

matrix_packages() {
  bootstrap_suite bookworm
  verb_deb --quick
  APPENDFS_PACKAGES=$PWD/$BUILD/deb pytest_system matrix-packages "$PACKAGE_TESTS" ''
  verb_deb --quick --suite trixie
  matrix_tests fresh_systems
  matrix_tests archive_runbook
}

# in_previous_release COMMAND...: runs `./dev COMMAND...` in a tree of that release.
in_previous_release() {
  local previous=$BUILD-previous
  # The sources get the time of their commit, so Ninja would keep the objects of an earlier release.
  [ -e "$previous/.$UPGRADE_FROM" ] || rm -rf "$previous"
  mkdir -p "$previous"
  touch "$previous/.$UPGRADE_FROM"
  git archive "$UPGRADE_FROM" | tar -x -C "$previous"
  (
    cd "$previous" || exit
    # That release was built with Debian's compiler.
    CXX="ccache /usr/bin/g++" configure build -Dtests=false -Doptimization=0
    # Its packages must depend on Debian's C++ runtime, also if this machine prefers that of GCC 16.
    LD_LIBRARY_PATH=/usr/lib/$(/usr/bin/g++ -print-multiarch) ./dev "$@"
  )
}

package_both_releases() {
  in_previous_release deb --quick
  verb_deb --quick
}

matrix_upgrade() {
  bootstrap_suite bookworm
  package_both_releases
  matrix_tests upgrade
}

matrix_mount() {
  [ -n "${APPENDFS_RELEASED_STAGE:-}" ] || in_previous_release build cluster
  export APPENDFS_RELEASED_STAGE=${APPENDFS_RELEASED_STAGE:-$PWD/$BUILD-previous/build/stage}
  matrix_tests mount_upgrade
  matrix_tests rolling_upgrade
}

make_guest_image() {
  install_packages qemu-system-x86 qemu-utils debootstrap e2fsprogs openssh-client
  [ ! -e "$BUILD-guest/disk.raw" ] || return 0
  verb_deb --quick
  tools/dev/guest_image.sh "$PWD/$BUILD-guest" "$(debian_mirror)" "$BUILD"/deb/appendfs_*.deb
}

matrix_systemd() {
  make_guest_image
  package_both_releases
  matrix_tests systemd
}

# Debian 12 has only version 1 of docker-compose, so a current one comes from conda-forge.
install_container_tools() {
  install_packages podman podman-compose crun netavark aardvark-dns iptables catatonit
  install_kubernetes
  [ -x "$UNPACKED/docker-compose/bin/docker-compose" ] ||
    micromamba create -q -y -p "$UNPACKED/docker-compose" --override-channels -c conda-forge \
      docker-compose >&2 </dev/null
}

matrix_containers() {
  install_container_tools
  bootstrap_suite bookworm
  [ -n "${APPENDFS_PACKAGES:-}" ] || verb_deb --quick
  APPENDFS_PACKAGES=${APPENDFS_PACKAGES:-$PWD/$BUILD/deb} \
    PATH=$UNPACKED/docker-compose/bin:$KUBERNETES_TOOLS/bin:$PATH matrix_tests containers
}

# The runtime is only unpacked, because it must not run on this machine.
matrix_kubelet() {
  make_guest_image
  install_kubernetes
  unpack containerd containerd runc containernetworking-plugins busybox-static
  APPENDFS_CONTAINERD=$UNPACKED/containerd PATH=$KUBERNETES_TOOLS/bin:$PATH matrix_tests kubelet
}

matrix_trixie() {
  verb_suite trixie test --quick
  # Debian 12's Go has no log/slog.
  verb_suite trixie test test_go
}

# Without versions, so that the solver takes the newest ones that work together.
LATEST_PACKAGES=(
  gxx meson ninja pkgconf cmake
  libgrpc libprotobuf libabseil rocksdb glog libfuse3 isa-l asio cli11 cpp-httplib prometheus-cpp
  nlohmann_json re2 zlib zstd liblzma-devel lz4-c bzip2 libcurl expat openssl
)

# Builds with plain Meson, as a packager would. To get newer libraries, remove both directories.
build_latest() (
  local directory=$PWD/$BUILD-latest libraries=$UNPACKED/latest
  local conda=(-q -y -p "$libraries" --override-channels -c conda-forge)
  command -v micromamba >/dev/null || die "matrix: latest needs micromamba, which is not in PATH"
  [ -d "$libraries" ] || micromamba create "${conda[@]}" "${LATEST_PACKAGES[@]}" >&2 </dev/null
  # The compiler comes with the headers of Linux 5.14, which lack parts of the FUSE protocol.
  micromamba install "${conda[@]}" --no-deps 'kernel-headers_linux-64>=6.1' >&2 </dev/null
  micromamba list -p "$libraries" '^(gxx|lib(grpc|protobuf|abseil|fuse3)|rocksdb|glog)$' >&2
  export PATH=$libraries/bin:$PATH CXX=$libraries/bin/g++ PKG_CONFIG=$libraries/bin/pkgconf \
    PKG_CONFIG_LIBDIR=$libraries/lib/pkgconfig:$libraries/share/pkgconfig \
    CMAKE_PREFIX_PATH=$libraries CPPFLAGS="-isystem $libraries/include" \
    LDFLAGS="-L$libraries/lib -Wl,-rpath,$libraries/lib"
  [ -e "$directory/build/build.ninja" ] || meson setup "$directory/build" -Dtests=false \
    -Doptimization=0 --prefix "$directory/stage" --libdir lib --sbindir sbin >&2
  compile "$directory/build" programs
  meson install -C "$directory/build" --no-rebuild --quiet
)

matrix_latest() {
  build_latest
  STAGE=$BUILD-latest/stage pytest_system matrix-latest-smoke tests/system/smoke '' \
    tests/system/posix tests/system/promises/test_stored_*.py \
    -m 'not slow' "${PARALLEL_PYTEST[@]}"
  APPENDFS_LATEST_STAGE=$PWD/$BUILD-latest/stage matrix_tests latest
}

# unpack_arm64_libraries ROOT: unpacks them instead of installing them, because not all can be
# installed next to those of the machine's own architecture.
unpack_arm64_libraries() {
  local root=$1 state=$1.apt libraries=(libgtest-dev libgmock-dev libatomic1) package
  [ ! -d "$root" ] || return 0
  for package in "${BUILD_PACKAGES[@]}"; do
    [[ $package != *-dev ]] || libraries+=("$package")
  done
  mkdir -p "$state"/{lists,archives}/partial
  local apt=(apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64
    -o Dir::State::Status=/dev/null -o "Dir::State::Lists=$state/lists" -o "Dir::Cache=$state")
  "${apt[@]}" update
  "${apt[@]}" install --download-only --no-install-recommends "${libraries[@]}"
  for package in "$state"/archives/*.deb; do
    dpkg-deb -x "$package" "$state/root"
  done
  # Abseil links with it, and only the packages of Debian's GCC have this name.
  ln -s libatomic.so.1 "$state/root/usr/lib/aarch64-linux-gnu/libatomic.so"
  local link
  find "$state/root" -lname '/*' | while read -r link; do
    ln -sfn "$root$(readlink "$link")" "$link"
  done
  mv "$state/root" "$root"
  rm -r "$state"
}

matrix_arm64() {
  local directory=$BUILD-arm64
  local root=$PWD/$directory/root runtime=$UNPACKED/arm64-runtime gcc
  # Neither Debian nor conda-forge has GCC 16 as a cross compiler, so Clang uses its runtime.
  install_packages clang-22 binutils-aarch64-linux-gnu qemu-user
  command -v micromamba >/dev/null || die "matrix: arm64 needs micromamba, which is not in PATH"
  [ -d "$runtime" ] || micromamba create -q -y -p "$runtime" --override-channels -c conda-forge \
    {libstdcxx,libgcc}-devel_linux-aarch64=16 >&2 </dev/null
  gcc=$(echo "$runtime"/lib/gcc/aarch64-conda-linux-gnu/*)
  unpack_arm64_libraries "$root"
  cat >"$directory/cross.ini" <<TEXT
[binaries]
cpp = ['clang++-22', '--target=aarch64-linux-gnu', '--sysroot=$root', '--gcc-install-dir=$gcc']
ar = 'aarch64-linux-gnu-ar'
strip = 'aarch64-linux-gnu-strip'
pkgconfig = 'pkg-config'

[properties]
sys_root = '$root'
pkg_config_libdir = ['$root/usr/lib/aarch64-linux-gnu/pkgconfig', '$root/usr/share/pkgconfig']

[host_machine]
system = 'linux'
cpu_family = 'aarch64'
cpu = 'aarch64'
endian = 'little'
TEXT
  configure "$directory/build" --cross-file "$directory/cross.ini" -Doptimization=0 -Dconsensus=disabled
  compile "$directory/build" tests/chunkserver/store/disk_formats_test
  # The default processor has pointer authentication, which makes the tests ten times slower.
  qemu-aarch64 -cpu cortex-a72 -L "$root" -E "LD_LIBRARY_PATH=$gcc" \
    "$directory/build/tests/chunkserver/store/disk_formats_test" --gtest_brief=1
}

verb_matrix() {
  local job
  [ $# -gt 0 ] || set -- "${MATRIX_JOBS[@]}"
  for job; do
    [[ " ${MATRIX_JOBS[*]} " == *" $job "* ]] || die "matrix: no such job: $job (${MATRIX_JOBS[*]})"
  done
  verb_setup
  verb_build programs
  for job; do
    "matrix_$job"
  done
}
