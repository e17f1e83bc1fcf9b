# Sourced by ./dev: builds with AddressSanitizer and UBSan (asan), or ThreadSanitizer (tsan).

# build_sanitized NAME [TARGET...]: compiles in $BUILD-NAME.
build_sanitized() {
  local -A sanitizers=([asan]='address,undefined' [tsan]=thread)
  local name=$1
  shift
  [ -n "${sanitizers[$name]:-}" ] || die "no such sanitizer: $name (asan, tsan)"
  verb_setup
  configure "$BUILD-$name" -Db_sanitize="${sanitizers[$name]}" -Db_lundef=false -Doptimization=1 \
    -Dcpp_args=-fno-omit-frame-pointer
  compile "$BUILD-$name" "$@"
  # A sanitizer intercepts dlopen, which then ignores the program's run path.
  export LD_LIBRARY_PATH=$PWD/$BUILD-$name/master/raft${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}
}

# export_sanitizer_options [MORE]: MORE are further options for all sanitizers.
export_sanitizer_options() {
  # Beside ASan, GCC's UBSan writes only its summary to log_path.
  export UBSAN_OPTIONS=print_summary=1:print_stacktrace=1:halt_on_error=1:${1:-}
  # A suppression cannot match the stack of an access that has left the history.
  export TSAN_OPTIONS=suppressions=$PWD/tools/tsan/suppressions.txt:history_size=7:${1:-}
  export LSAN_OPTIONS=suppressions=$PWD/tools/asan/suppressions.txt:print_suppressions=0
  # The slow disks of the chaos test are a preloaded library.
  export ASAN_OPTIONS=detect_stack_use_after_return=1:verify_asan_link_order=0:${1:-}
}

# sanitized_unit_tests NAME FILTER
sanitized_unit_tests() {
  local directory=$BUILD-$1 runner=''
  # A sanitizer makes the tests about ten times slower.
  local TIMEOUT_MULTIPLIER=$((10 * TIMEOUT_MULTIPLIER))
  build_sanitized "$1"
  export_sanitizer_options
  (unit_tests "$directory" "$2") || runner=unit
  $PYTHON tools/dev/sum_tests.py "$runner" "$directory/meson-logs/testlog.junit.xml"
}

verb_asan() { sanitized_unit_tests asan "${1:-}"; }
verb_tsan() { sanitized_unit_tests tsan "${1:-}"; }

# sanitized_chaos NAME OPTION...: the run restarts a process that dies, so the reports are collected
# from files.
sanitized_chaos() {
  local name=$1 directory=$PWD/$BUILD-$1 code=0
  shift
  build_sanitized "$name" cluster
  meson install -C "$directory" --no-rebuild --quiet --tags cluster >/dev/null
  rm -rf "$directory/reports"
  mkdir "$directory/reports"
  export_sanitizer_options "log_path=$directory/reports/process"
  run_chaos "$directory/stage" "$@" || code=1
  grep -rhE '^SUMMARY|runtime error' "$directory/reports" | sort | uniq -c || true
  [ -z "$(ls "$directory/reports")" ] || die "chaos: the sanitizer's reports are in $directory/reports"
  return $code
}
