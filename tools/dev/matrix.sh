# Sourced by ./dev: the tests on other distributions. They are too slow for CI.

MATRIX_JOBS=(client packages upgrade trixie)
# The oldest build of the previous release from which an upgrade is supported.
UPGRADE_FROM=41b7296

matrix_tests() {
  APPENDFS_MATRIX=1 pytest_system "matrix-$1" "tests/system/matrix/test_$1.py" ''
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
  verb_deb --quick --suite trixie
  matrix_tests fresh_systems
}

matrix_upgrade() {
  local previous=$BUILD-previous
  bootstrap_suite bookworm
  mkdir -p "$previous"
  git archive "$UPGRADE_FROM" | tar -x -C "$previous"
  (
    cd "$previous" || exit
    configure build -Dtests=false -Doptimization=0
    ./dev deb --quick
  )
  verb_deb --quick
  matrix_tests upgrade
}

matrix_trixie() {
  verb_suite trixie test --quick
  # Debian 12's Go has no log/slog.
  verb_suite trixie test test_go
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
