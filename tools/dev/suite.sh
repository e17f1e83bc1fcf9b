# Sourced by ./dev: building and testing for another Debian release, in a debootstrap tree.

# Prints the Debian mirror that apt uses on this machine, unless APPENDFS_DEBIAN_MIRROR names one.
debian_mirror() {
  local mirror=${APPENDFS_DEBIAN_MIRROR:-}
  local query=(apt-get indextargets --format "\$(REPO_URI)" 'Label: Debian')
  if [ -z "$mirror" ]; then
    [ -n "$("${query[@]}")" ] || apt-get update -q >&2
    mirror=$("${query[@]}" | sed -n 1p)
  fi
  [ -n "$mirror" ] || die "apt has no Debian mirror on this machine: set APPENDFS_DEBIAN_MIRROR"
  echo "$mirror"
}

# bootstrap_suite SUITE: creates a minimal system in build-SUITE/base, which is never modified.
bootstrap_suite() {
  local suite=$1 mirror
  local base=$BUILD-$suite/base
  [[ $suite =~ ^[a-z]+$ ]] || die "'$suite' is not the name of a Debian release, such as trixie"
  [ "$(id -u)" -eq 0 ] || die "using a tree of Debian $suite needs root"
  [ ! -d "$base" ] || return 0
  install_packages debootstrap
  [ -e "/usr/share/debootstrap/scripts/$suite" ] ||
    die "debootstrap does not know the release '$suite': try bookworm or trixie"
  mirror=$(debian_mirror)
  note "installing Debian $suite into $base"
  rm -rf --one-file-system "$base.partial"
  mkdir -p "$base.partial"
  # In a mount namespace, an interrupted debootstrap leaves nothing mounted.
  unshare --mount debootstrap --variant=minbase "$suite" "$base.partial" "$mirror" \
    >"$base.log" 2>&1 || die "debootstrap failed; its output is in $base.log"
  cp /etc/hosts "$base.partial/etc/hosts"
  mv "$base.partial" "$base"
}

# verb_suite SUITE COMMAND...: runs `./dev COMMAND...` in a copy of that system. It sees this
# checkout, with build-SUITE/build in the place of build.
verb_suite() {
  [ $# -ge 2 ] || die "suite: name a Debian release and a command: ./dev suite trixie test --quick"
  local directory=$PWD/$BUILD-$1
  bootstrap_suite "$1"
  if [ ! -d "$directory/root" ]; then
    cp -aT "$directory/base" "$directory/root.partial"
    mv "$directory/root.partial" "$directory/root"
  fi
  tools/dev/enter_suite.sh "$directory" ./dev "${@:2}"
}
