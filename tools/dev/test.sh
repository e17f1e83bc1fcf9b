# Sourced by ./dev: the tiers of `./dev test`.
#
# A tier is a list of stages. They run one after the other, each with at most one worker per core,
# because the product's timers fire on an overloaded machine. The simulator and the static checks
# have no timers, and get only the CPU time that the other stages leave.

# /usr/bin/python3 is Debian's, where python3-pytest is; another one may come
# first in PATH.
PYTHON=/usr/bin/python3
# After it has replaced a crashed worker, xdist can wait forever. A crash fails the run anyway.
PARALLEL_PYTEST=(-n "$(nproc)" --dist loadfile --max-worker-restart 0)
# These build the Debian packages. They run in `./dev matrix`, or if a filter selects them.
PACKAGE_TESTS=tests/system/packages/test_packages.py
KNOWN_SEEDS=200
FRESH_SEEDS=30
EXPLORE_MINUTES=2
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
  meson test -C "$directory" --no-rebuild --suite unit --print-errorlogs \
    --timeout-multiplier "$TIMEOUT_MULTIPLIER" --num-processes "$(nproc)" "${selected[@]:1}"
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

# stage TITLE RESULT COMMAND...: runs a command that writes the JUnit file RESULT. A failed stage
# does not stop the following ones.
stage() {
  local title=$1 result=$2 began=$SECONDS code=0
  shift 2
  note "running the $title"
  rm -f "$result"
  ("$@") || code=$?
  record_stage "$title" "$result" "$began" $code
}

# record_stage TITLE RESULT BEGAN EXIT_CODE
record_stage() {
  local title=$1
  if [ "$4" -ne 0 ]; then
    FAILED_STAGES+=("${title// /-}")
    title+=': FAILED'
  fi
  STAGE_RESULTS+=("$2")
  STAGE_TIMES+=("$(printf '%5d s  %s' $((SECONDS - $3)) "$title")")
}

# idle_stage TITLE RESULT PROGRAM...: like `stage`, but in the background and at idle priority.
idle_stage() {
  local title=$1 result=$2
  shift 2
  rm -f "$result"
  tools/dev/run_idle.sh "$@" >"$result.out" 2>&1 </dev/null &
  IDLE_STAGES+=("$! $result $title")
}

await_idle_stages() {
  local line job result title began code
  for line in "${IDLE_STAGES[@]}"; do
    read -r job result title <<<"$line"
    note "waiting for the $title"
    began=$SECONDS code=0
    wait "$job" || code=$?
    cat "$result.out"
    record_stage "wait for the $title" "$result" "$began" $code
  done
}

# Prints the times, and as the last line the sum of all stages.
report_stages() {
  echo "The slowest files:"
  $PYTHON tests/system/harness/file_times.py "${SYSTEM_RESULTS[@]}"
  printf '%s\n' "The stages:" "${STAGE_TIMES[@]}"
  $PYTHON tools/dev/sum_tests.py "${FAILED_STAGES[*]}" "${STAGE_RESULTS[@]}"
}

unit_stage() {
  stage 'unit tests' "$BUILD/meson-logs/testlog.junit.xml" unit_tests "$BUILD" "$1"
}

# simulation_stage OPTION...
simulation_stage() {
  local result=$BUILD/simulation-tests.xml
  idle_stage simulator "$result" "$BUILD/tests/sim/appendfs-sim" "$@" --junit "$result"
}

# system_stage TITLE WHERE FILTER OPTION...
system_stage() {
  local name=${1// /-}
  SYSTEM_RESULTS+=("$BUILD/$name.xml")
  stage "$1" "$BUILD/$name.xml" pytest_system "$name" "${@:2}"
}

# system_stages MARKS WHERE FILTER OPTION...: the system tests with these marks.
system_stages() {
  local marks=${1:+ and ($1)}
  system_stage 'system tests' "${@:2}" -m "not alone$marks" "${PARALLEL_PYTEST[@]}"
  system_stage 'solitary system tests' "${@:2}" -m "alone$marks"
}

# Needs only the programs of `./dev up`, and pytest.
smoke_tier() {
  system_stage 'smoke tests' tests/system/smoke '' tests/system/posix -m 'not slow'
}

quick_tier() {
  simulation_stage --seeds "$KNOWN_SEEDS"
  unit_stage ''
  smoke_tier
}

default_tier() {
  simulation_stage --seeds "$KNOWN_SEEDS"
  unit_stage ''
  system_stages 'not slow' tests/system '' --ignore "$PACKAGE_TESTS"
}

long_tier() {
  local seed=${APPENDFS_TEST_SEED:-$(($(first_fresh_seed) % 999999999 + 1))}
  local -x APPENDFS_TEST_SEED=$seed
  note "APPENDFS_TEST_SEED=$seed repeats the seeds of this run"
  unit_stage random
  simulation_stage --seeds "$FRESH_SEEDS" --from "$seed"
  system_stages 'slow or seeded' tests/system '' --ignore "$PACKAGE_TESTS"
  stage explorer "$BUILD/explorer.xml" \
    verb_explore --stage "$PWD/$STAGE" --seed "$seed" --minutes "$EXPLORE_MINUTES" --jobs "$(nproc)"
}

# filtered_tier FILTER: a directory of tests/system, or the tests of all tiers with that in a name.
filtered_tier() {
  if compgen -G "tests/system/$1/test_*.py" >/dev/null; then
    system_stages '' "tests/system/$1" ''
    return
  fi
  unit_stage "$1"
  [[ simulation != *"$1"* ]] || simulation_stage --seeds "$KNOWN_SEEDS"
  system_stages '' tests/system "$1"
}

verb_test() {
  local FAILED_STAGES=() STAGE_RESULTS=() STAGE_TIMES=() SYSTEM_RESULTS=() IDLE_STAGES=()
  [ $# -le 1 ] || die "test: too many arguments: $*; give one option or one filter"
  [[ ${APPENDFS_TEST_SEED:-1} =~ ^[1-9][0-9]{0,8}$ ]] ||
    die "test: APPENDFS_TEST_SEED is '$APPENDFS_TEST_SEED'; give a number from 1 to 999999999"
  # After Ctrl-C, pytest exits like after a failure, and the next stage would start.
  trap 'exit 130' INT
  trap 'jobs -pr | xargs -r kill' EXIT
  case ${1:-} in
    --smoke)
      # pytest would skip every test, and succeed.
      [[ $(id -u) -eq 0 && -e /dev/fuse ]] ||
        die "test: --smoke mounts filesystems; run it as root, on a machine with /dev/fuse"
      install_packages "${BUILD_PACKAGES[@]}" python3-pytest
      verb_build cluster
      smoke_tier
      ;;
    --quick)
      install_packages "${BUILD_PACKAGES[@]}" "${QUICK_PACKAGES[@]}"
      install_engine
      verb_build all
      quick_tier
      ;;
    '')
      prepare
      default_tier
      ;;
    --checks | --ci)
      prepare "${CHECK_PACKAGES[@]}"
      idle_stage 'static checks' "$BUILD/checks.xml" bash -euo pipefail -c \
        "$(declare -p BUILD PYTHON; declare -f die); source tools/dev/check.sh; run_checks all"
      default_tier
      ;;
    --long)
      prepare
      long_tier
      ;;
    -*) die "test: unknown option $1 (--smoke, --quick, --checks, --long)" ;;
    *)
      prepare
      filtered_tier "$1"
      ;;
  esac
  await_idle_stages
  report_stages
}
