# Sourced by ./dev: Debian packages. A verb installs what it needs, and no more.

# To build and to run: all that `up` installs. The compiler is GCC 16, which Debian does not have;
# Debian's g++ brings the C library's headers and the linkers.
BUILD_PACKAGES=(
  meson ninja-build g++ ccache pkg-config patchelf
  libfuse3-dev libgrpc++-dev protobuf-compiler protobuf-compiler-grpc libprotobuf-dev
  librocksdb-dev libgoogle-glog-dev libcli11-dev libisal-dev prometheus-cpp-dev
  libcpp-httplib-dev nlohmann-json3-dev libabsl-dev libasio-dev libssl-dev
  libre2-dev libzstd-dev zlib1g-dev liblzma-dev libbz2-dev liblz4-dev
  libcurl4-openssl-dev libexpat1-dev
  fuse3 python3
)

# What `deb` adds; and lintian, which the tests go without.
DEB_PACKAGES=(build-essential debhelper dh-python)

# What `test --quick` adds to the build's packages.
QUICK_PACKAGES=(libgtest-dev libgmock-dev libbenchmark-dev tzdata git python3-pytest)

# What `setup` and `test` add to the packages of `up` and `deb`.
TEST_PACKAGES=(
  "${QUICK_PACKAGES[@]}"
  procps strace iproute2 btrfs-progs e2fsprogs python3-pytest-xdist
  # the log software of docs/log-software.md, and what reads logs
  rsyslog bsdutils nginx-light logrotate rsync apache2-utils bsdextrautils tar gzip xz-utils zstd sed vim-tiny
  jq logtail golang-github-nxadm-tail-dev
  bzip2 lz4 apache2-bin runit daemontools less lnav multitail default-jdk-headless ruby
  nfs-ganesha nfs-ganesha-vfs libnfs-utils
  libnet1 libwrap0 libjson-c5
  # programs in Go, and the manifests of containers
  golang-go python3-yaml
  # appendfs.LogHandler in a program that uses greenlets
  python3-gevent
  # the machines on which the installation guide is tested
  systemd-container
  # pip install
  python3-venv
  # the client that tests the CSI driver
  python3-grpcio python3-protobuf
  # the archive's tests: a certificate for HTTPS, and a second S3 client
  openssl curl
  # the status page, in a browser
  chromium chromium-driver python3-selenium
)

# After Debian 12, libraries of syslog-ng were renamed, and promtool became a package of its own.
if grep -qsx VERSION_CODENAME=bookworm /etc/os-release; then
  TEST_PACKAGES+=(libivykis0 libpcre3 libglib2.0-0)
  PROMETHEUS_PACKAGES=(prometheus)
else
  TEST_PACKAGES+=(libivykis0t64 libpcre2-8-0 libglib2.0-0t64)
  PROMETHEUS_PACKAGES=(prometheus promtool)
fi

# What `check` adds to that.
CHECK_PACKAGES=(clang-22 clang-tidy-22 clang-format flake8 mypy shellcheck)

# Packages that cannot be installed beside the others (there may be one syslogd only), or bring much that is not needed. They
# are unpacked here, each into a directory of its name, and run from there.
UNPACKED=/usr/local/lib/appendfs-dev
# The sources of etcd's raft library, and what they include. Installed, the first brings 146 others.
GO_SOURCES=(golang-etcd-server-dev golang-github-gogo-protobuf-dev golang-github-golang-protobuf-1-3-dev)

# missing_packages PACKAGE...: those that are not installed.
missing_packages() {
  local package status
  for package; do
    status=$(dpkg-query -W -f='${db:Status-Status} ' "$package" 2>/dev/null) || status=
    [[ $status == *installed* && $status != *not-installed* ]] || echo "$package"
  done
}

# unpack NAME PACKAGE...: into the directory NAME there, unless it has been done.
unpack() {
  local tree=$UNPACKED/$1 package scratch code=0
  shift
  [ -e "$tree" ] && return
  note "unpacking $* into $tree"
  scratch=$(mktemp -d)
  for package; do
    (
      cd "$scratch"
      { apt-get download -q "$package" || { apt-get update -q && apt-get download -q "$package"; }; } &&
        dpkg-deb -x "$package"_*.deb tree
    ) >&2 </dev/null || code=1
  done
  [ $code -ne 0 ] || { mkdir -p "$UNPACKED" && mv "$scratch/tree" "$tree"; }
  rm -rf "$scratch"
  return $code
}

# unpack_packages: without them all can be built, and only their own tests are skipped.
unpack_packages() {
  local skipped='is not available: its tests will be skipped'
  unpack syslog-ng-core syslog-ng-core || note "syslog-ng $skipped"
  unpack prometheus "${PROMETHEUS_PACKAGES[@]}" || note "Prometheus $skipped"
}

# install_s3_servers: for the archive's tests. Debian has none, so they are from conda-forge.
install_s3_servers() {
  local package name
  for package in garage minio-server; do
    name=${package%-server}
    [ -x "$UNPACKED/$name/bin/$name" ] && continue
    if command -v micromamba >/dev/null; then
      note "installing $package into $UNPACKED/$name"
      micromamba create -q -y -p "$UNPACKED/$name" --override-channels -c conda-forge "$package" \
        >&2 </dev/null && continue
    fi
    note "$package, which is installed with micromamba, is not available: its tests will be skipped"
  done
}

# install_engine: what it takes to build the engine of several masters; without it there is one.
install_engine() {
  install_packages golang-go
  if [ ! -e /usr/share/gocode/src/go.etcd.io/etcd/raft ] && [ "$(id -u)" -eq 0 ]; then
    unpack gocode "${GO_SOURCES[@]}" || note "the Go sources of Raft are not available: building without support for several masters"
  fi
  # A build directory may be older.
  if [ -e "$BUILD/build.ninja" ] && ! grep -q appendfs-raft.so "$BUILD/build.ninja"; then
    meson setup --reconfigure "$BUILD" >/dev/null
  fi
}

# Where apt is not available, names all missing build dependencies at once. Meson would stop at the
# first one.
check_build_dependencies() {
  local name missing=()
  for name in c++ meson ninja pkg-config protoc grpc_cpp_plugin python3 fusermount3; do
    command -v "$name" >/dev/null || missing+=("$name (program)")
  done
  while read -r name; do
    pkg-config --exists "$name" 2>/dev/null || missing+=("$name (pkg-config)")
  done < <(sed -n "s/^[a-z0-9_]* = dependency('\([^']*\)').*/\1/p" meson.build |
    grep -vx threads; printf '%s\n' absl_status libcurl expat)
  for name in asio.hpp bzlib.h; do
    c++ -E -x c++ -include "$name" /dev/null >/dev/null 2>&1 || missing+=("$name (header)")
  done
  [ ${#missing[@]} -eq 0 ] ||
    die "this system has no apt; install these dependencies yourself:$(printf '\n  %s' "${missing[@]}")"
}

# install_packages PACKAGE...
install_packages() {
  if ! command -v dpkg-query >/dev/null || ! command -v apt-get >/dev/null; then
    check_build_dependencies
    return
  fi
  local missing
  mapfile -t missing < <(missing_packages "$@")
  [ ${#missing[@]} -gt 0 ] || return 0
  [ "$(id -u)" -eq 0 ] || die "these packages are missing: ${missing[*]}; install them as root"
  note "installing ${missing[*]}"
  (
    guard_services
    export DEBIAN_FRONTEND=noninteractive
    { apt-get update -q && apt-get install -q -y --no-install-recommends "${missing[@]}"; } >&2 </dev/null ||
      die "apt-get failed (above); without these packages nothing can be built: ${missing[*]}"
  )
}

# Packages like nginx and rsyslog start their service when they are installed;
# nobody asked for that here. Ends with the (sub)shell that calls it.
guard_services() {
  local policy=/usr/sbin/policy-rc.d
  [ -e "$policy" ] && return
  trap 'rm -f /usr/sbin/policy-rc.d' EXIT
  printf '#!/bin/sh\nexit 101\n' >"$policy"
  chmod 755 "$policy"
}
