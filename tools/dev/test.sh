# Sourced by ./dev: running tests and counting them.

# /usr/bin/python3 is Debian's, where python3-pytest is; another one may come
# first in PATH.
PYTHON=/usr/bin/python3
# After it has replaced a crashed worker, xdist can wait forever. A crash fails the run anyway.
PARALLEL_PYTEST=(--dist loadfile --max-worker-restart 0)
# These build the Debian packages. They run in `./dev matrix`, or if a filter selects them.
PACKAGE_TESTS=tests/system/packages/test_packages.py
KNOWN_SEEDS=200
FRESH_SEEDS=30
TIMEOUT_MULTIPLIER=5

# unit_tests DIR FILTER: runs the unit tests of a build directory. A filter
# selects the tests whose name contains it, or, if there is none, the cases.
unit_tests() {
  local directory=$1 filter=$2 selected=()
  rm -f "$directory/meson-logs/testlog.junit.xml"
  if [ -n "$filter" ]; then
    mapfile -t selected < <($PYTHON tools/dev/select_tests.py "$directory" "$filter")
    [ -n "${selected[1]:-}" ] || return 0
    export GTEST_FILTER=${selected[0]}
  fi
  # The longest tests mostly wait for syncs and election timeouts, so one more than the cores run.
  meson test -C "$directory" --no-rebuild --suite unit --print-errorlogs \
    --timeout-multiplier "$TIMEOUT_MULTIPLIER" --num-processes $(($(nproc) + 1)) "${selected[@]:1}"
}

# Where new seeds begin: at the commit's number, so that every commit is tried with its
# own, and the same commit with the same; at the clock's where what is built has no commit.
first_fresh_seed() {
  local commit
  if commit=$(git rev-parse --verify --quiet 'HEAD^{commit}' 2>/dev/null) &&
    git diff --quiet HEAD 2>/dev/null; then
    echo $((16#${commit:0:12}))
  else
    date +%s%N
  fi
}

# simulation_tests FILTER COUNT: the known seeds, then COUNT new ones. The other tests mostly wait,
# and the simulator uses the CPU time that they leave.
simulation_tests() {
  local filter=$1 count=$2
  rm -f "$BUILD/simulation-tests.xml"
  [[ simulation == *"$filter"* ]] || return 0
  tools/dev/run_idle.sh "$BUILD/tests/sim/appendfs-sim" --seeds "$KNOWN_SEEDS" \
    --fresh-seeds "$count" --fresh-from "$(first_fresh_seed)" --junit "$BUILD/simulation-tests.xml"
} >"$BUILD/simulation-tests.out" 2>&1

# pytest_system NAME WHERE FILTER OPTION...: what it found goes to NAME.xml.
pytest_system() {
  local name=$1 where=$2 filter=$3 code=0
  shift 3
  # Where it sees CI, pytest prints the whole difference of two logs, which hides the rest.
  APPENDFS_STAGE=$PWD/$STAGE APPENDFS_POWER_LOSS=$PWD/$BUILD/$POWER_LOSS \
    env -u CI $PYTHON -m pytest "$where" -q -p no:cacheprovider \
    --junitxml="$BUILD/$name.xml" ${filter:+-k "$filter"} "$@" </dev/null || code=$?
  [ $code -eq 5 ] && code=0 # nothing collected: the sum will tell
  return $code
}

# The tests marked `alone` run first, while the simulator and the checks can still use the CPU time
# that they leave. The others run three files at a time, with the chaos tests beside them.
system_tests() {
  local filter=$1 code=0 chaos omitted=()
  rm -f "$BUILD"/system-tests{,-chaos,-alone}.xml
  [ -d tests/system ] || return 0
  [ -n "$filter" ] || omitted=(--ignore "$PACKAGE_TESTS")
  pytest_system system-tests-alone tests/system "$filter" -m alone || code=1
  pytest_system system-tests-chaos tests/system/chaos/test_chaos.py "$filter" \
    >"$BUILD/system-tests-chaos.out" 2>&1 &
  chaos=$!
  trap 'kill "$chaos"' EXIT
  pytest_system system-tests tests/system "$filter" --ignore tests/system/chaos/test_chaos.py \
    "${omitted[@]}" -m "not alone" -n 3 "${PARALLEL_PYTEST[@]}" || code=1
  wait "$chaos" || code=1
  trap - EXIT
  cat "$BUILD/system-tests-chaos.out"
  return $code
}

# suite_tests NAME: the system tests of one directory, and nothing else.
suite_tests() {
  pytest_system system-tests "tests/system/$1" "" -n 2 "${PARALLEL_PYTEST[@]}"
}

run_tests() {
  local filter=$1 failed=()
  if [ -n "$filter" ] && compgen -G "tests/system/$filter/test_*.py" >/dev/null; then
    rm -f "$BUILD/system-tests.xml"
    suite_tests "$filter" || failed+=(system)
    $PYTHON tools/dev/sum_tests.py "${failed[*]}" "$BUILD/system-tests.xml"
    return
  fi
  simulation_tests "$filter" "$FRESH_SEEDS" &
  local simulation=$!
  (unit_tests "$BUILD" "$filter") || failed+=(unit)
  system_tests "$filter" || failed+=(system)
  wait "$simulation" || failed+=(simulation)
  cat "$BUILD/simulation-tests.out"
  $PYTHON tools/dev/sum_tests.py "${failed[*]}" \
    "$BUILD/meson-logs/testlog.junit.xml" "$BUILD/simulation-tests.xml" \
    "$BUILD"/system-tests{,-chaos,-alone}.xml
}

# The tier to run before each commit. It is the same on every run: no new seeds, no chaos.
run_quick_tests() {
  local failed=() simulation
  rm -f "$BUILD/system-tests.xml"
  simulation_tests '' 0 &
  simulation=$!
  (unit_tests "$BUILD" '') || failed+=(unit)
  suite_tests posix || failed+=(system)
  wait "$simulation" || failed+=(simulation)
  cat "$BUILD/simulation-tests.out"
  $PYTHON tools/dev/sum_tests.py "${failed[*]}" "$BUILD/meson-logs/testlog.junit.xml" \
    "$BUILD/simulation-tests.xml" "$BUILD/system-tests.xml"
}
