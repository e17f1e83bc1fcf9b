# Sourced by ./dev: Debian packages.

# Of what `build` has compiled. dpkg-buildpackage leaves them beside the tree that it is run
# in, so it gets one of its own. With --quick they are neither small nor checked.
verb_deb() {
  local out=$PWD/$BUILD/deb build=$PWD/$BUILD quick='' check=(lintian)
  local suite=''
  while [ $# -gt 0 ]; do
    case $1 in
      --quick) quick=yes check=() ;;
      --suite)
        [ -n "${2:-}" ] || die "deb: --suite needs a Debian release, such as trixie"
        suite=$2
        shift
        ;;
      *) die "deb: unknown option $1 (--quick, --suite SUITE)" ;;
    esac
    shift
  done
  if [ -n "$suite" ]; then
    verb_suite "$suite" deb ${quick:+--quick} | sed "s|/src/build/|$build-$suite/build/|"
    return
  fi
  install_packages "${BUILD_PACKAGES[@]}" "${DEB_PACKAGES[@]}" "${check[@]}"
  install_engine
  # Not into the stage, because a running cluster may use it.
  configure "$BUILD" -Dtests=false
  compile "$BUILD" programs
  rm -rf "$out"
  mkdir -p "$out/appendfs"
  cp -rL debian CHANGELOG.md VERSION "$out/appendfs/"
  (
    cd "$out/appendfs"
    [ -z "$quick" ] || export DPKG_DEB_COMPRESSOR_TYPE=none DEB_BUILD_OPTIONS=noautodbgsym
    APPENDFS_BUILD=$build dpkg-buildpackage -b -us -uc -Ppkg.appendfs.compiled
  ) >"$out/log" 2>&1 ||
    { tail -n 30 "$out/log" >&2; die "deb: dpkg-buildpackage failed; its output is in $out/log"; }
  rm -r "$out/appendfs"
  [ -n "$quick" ] || lintian --allow-root --fail-on error "$out"/*.changes ||
    die "deb: lintian found errors (above) in $out"
  echo "packages: $out"
  (cd "$out" && ls -- *.deb)
}
