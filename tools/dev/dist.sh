# Sourced by ./dev: the self-contained client (tools/dist).

DIST_PACKAGES=(cmake dpkg-dev make nasm)

# verb_compile TARGET...: compiles some Ninja targets, and installs nothing.
verb_compile() {
  configure "$BUILD" -Dtests=false
  compile "$BUILD" "$@"
}

verb_dist() {
  [ $# -eq 0 ] || die "dist: unknown option $1"
  install_packages "${BUILD_PACKAGES[@]}" "${DIST_PACKAGES[@]}"
  # The sources of some libraries are fetched, for which apt needs its package lists.
  debian_mirror >/dev/null
  verb_compile programs
  $PYTHON -B tools/dist/make_dist.py "$BUILD" >"$BUILD/dist.log" 2>&1 ||
    { tail -n 30 "$BUILD/dist.log" >&2; die "dist failed; its output is in $BUILD/dist.log"; }
  ls -- "$PWD/$BUILD"/dist/*
}
