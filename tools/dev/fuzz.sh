# Sourced by ./dev: libFuzzer on the parsers (tests/fuzz).

FUZZ_PACKAGES=(clang-22 libclang-rt-22-dev llvm-22) # llvm-22 puts names into stack traces
FUZZ_BUILD=$BUILD-fuzz
FUZZER=$FUZZ_BUILD/tests/fuzz/libfuzzer/appendfs-fuzz
# An input may take 10 s, and one allocation the 64 MiB of the largest link frame.
FUZZ_LIMITS=(-timeout=10 -malloc_limit_mb=65)
# No memory outlives an input, so ASan needs only a small quarantine, which saves page faults.
FUZZ_ENVIRONMENT=(
  ASAN_OPTIONS=quarantine_size_mb=16:allocator_release_to_os_interval_ms=-1
  UBSAN_OPTIONS=print_stacktrace=1
)

# fuzz_target TARGET SECONDS: stops at the first finding. The corpus is kept for the next run.
fuzz_target() {
  local target=$1 seconds=$2 directory=$FUZZ_BUILD/runs/$1 code=0
  local log=$directory/log TIMEFORMAT='%0R s, %0U+%0S s CPU' took runs edges finding
  mkdir -p "$directory/corpus"
  "$FUZZER" --target="$target" --write-seeds="$directory/corpus" || die "fuzz: $target has no seeds"
  # The bookkeeping of the entropic schedule took a quarter of the backup target's time.
  took=$({ time env "${FUZZ_ENVIRONMENT[@]}" "$FUZZER" --target="$target" "${FUZZ_LIMITS[@]}" \
    -max_total_time="$seconds" -entropic=0 -print_final_stats=1 -artifact_prefix="$directory/" \
    "$directory/corpus" >"$log" 2>&1 </dev/null; } 2>&1) || code=1
  runs=$(sed -n 's/^stat::number_of_executed_units: *//p' "$log")
  edges=$(sed -n 's/^#[0-9].* cov: \([0-9]*\) .*/\1/p' "$log" | tail -n 1)
  printf '%-11s %10s runs %6s edges  %s finding(s)  %s\n' "$target" "${runs:-?}" "${edges:-?}" \
    "$code" "$took"
  [ $code -ne 0 ] || return 0
  finding=$(sed -n 's/.*Test unit written to //p' "$log" | tail -n 1)
  echo "  report: $log"
  [ -z "$finding" ] || echo "  replay: $FUZZER --target=$target ${FUZZ_LIMITS[*]} $finding"
  return 1
}

verb_fuzz() {
  local seconds=600 targets=() known target code=0
  while [ $# -gt 0 ]; do
    case $1 in
      --minutes | --seconds)
        # libFuzzer would take 0 for no limit.
        [[ ${2:-} =~ ^[1-9][0-9]{0,5}$ ]] || die "fuzz: $1 needs a whole number from 1 to 999999"
        seconds=$2
        [ "$1" = --seconds ] || seconds=$(($2 * 60))
        shift
        ;;
      -*) die "fuzz: unknown option $1 (--minutes N, --seconds N)" ;;
      *) targets+=("$1") ;;
    esac
    shift
  done
  install_packages "${BUILD_PACKAGES[@]}" "${FUZZ_PACKAGES[@]}"
  # The list of sources follows from their includes, which may have changed.
  if [ -e "$FUZZ_BUILD/build.ninja" ]; then
    touch "$FUZZ_BUILD/meson-private/coredata.dat" # makes ninja configure again
    ninja -C "$FUZZ_BUILD" build.ninja >/dev/null || true # compile shows the error
  fi
  CXX="clang++-22 --gcc-install-dir=$(dirname "$(c++ -print-libgcc-file-name)")" \
    configure "$FUZZ_BUILD" -Dtests=false -Dfuzz=true -Dconsensus=disabled
  compile "$FUZZ_BUILD" "${FUZZER#"$FUZZ_BUILD"/}"
  mapfile -t known < <("$FUZZER" --list)
  [ ${#known[@]} -gt 0 ] || die "fuzz: $FUZZER does not start (see above)"
  [ ${#targets[@]} -gt 0 ] || targets=("${known[@]}")
  for target in "${targets[@]}"; do
    printf '%s\n' "${known[@]}" | grep -qxF -- "$target" ||
      die "fuzz: no such target: $target (${known[*]})"
  done
  for target in "${targets[@]}"; do
    fuzz_target "$target" "$seconds" || code=1
  done
  return $code
}
