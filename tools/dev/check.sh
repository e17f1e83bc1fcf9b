# Sourced by ./dev: checks of the sources.

PARTS=(common master chunkserver client fuse cli csi)
CHECKS=(format include-rule usings clocks names pages words negations lint tidy)

check_format() {
  git ls-files '*.h' '*.cc' | xargs clang-format --dry-run -Werror
}

check_include_rule() {
  python3 tests/include_rule/include_rule.py .
}

check_usings() {
  git ls-files '*.cc' | xargs python3 tools/dev/unused_usings.py
}

check_clocks() {
  git ls-files "${PARTS[@]}" | grep -E '\.(h|cc)$' | xargs python3 tools/dev/wall_clock.py
}

# One name, one type; one class, one source.
check_names() {
  local code=0
  git ls-files "${PARTS[@]}" | grep -E '\.(h|cc)$' | xargs python3 tools/dev/same_name.py || code=1
  git ls-files '*.cc' | xargs python3 tools/dev/one_source.py || code=1
  return $code
}

# Files and headings that pages and comments name are there.
check_pages() {
  python3 tools/dev/references.py .
}

# Comments, names, messages and documentation use none of the retired words.
check_words() {
  python3 tools/dev/retired_words.py .
}

# No test and no script asserts with `! command`, which `set -e` ignores.
check_negations() {
  git ls-files 'tests/*.py' '*.sh' dev .ci/run | xargs python3 tools/dev/ignored_status.py
}

# Python and shell. Of Python that is no test the types, too.
check_lint() {
  local python typed shell code=0
  mapfile -t python < <(git ls-files '*.py')
  mapfile -t typed < <(printf '%s\n' "${python[@]}" |
    grep -vE '(^|/)(test_[^/]*|[^/]*_test|conftest)\.py$')
  mapfile -t shell < <(git grep -lE '^#!/.*\b(ba)?sh$' -- ':!*.py' ':!*.cc' ':!*.md')
  # Debian's tools read Debian's Python, whatever comes first in PATH.
  $PYTHON -m flake8 --config tools/dev/python.ini "${python[@]}" || code=1
  $PYTHON -m mypy --config-file tools/dev/python.ini --cache-dir "$BUILD/mypy" "${typed[@]}" || code=1
  shellcheck --external-sources --check-sourced "${shell[@]}" || code=1
  return $code
}

# Every product file that is compiled, with clang's thread-safety analysis as
# errors; clang-tidy's own findings too unless `syntax`.
check_clang() {
  python3 tools/dev/clang_check.py "$1" "$BUILD" "${PARTS[@]}"
}

run_check() {
  case $1 in
    format) check_format ;;
    include-rule) check_include_rule ;;
    usings) check_usings ;;
    clocks) check_clocks ;;
    names) check_names ;;
    pages) check_pages ;;
    words) check_words ;;
    negations) check_negations ;;
    lint) check_lint ;;
    tidy) check_clang tidy ;;
    thread-safety) check_clang syntax ;;
    *) die "check: no such check: $1 (${CHECKS[*]} thread-safety)" ;;
  esac
}

run_checks() {
  local checks=("$1") failed=() check
  # tidy parses every file and includes the thread-safety analysis.
  [ "$1" = all ] && checks=("${CHECKS[@]}")
  for check in "${checks[@]}"; do
    if (run_check "$check"); then
      echo "check $check: ok"
    else
      echo "check $check: FAILED"
      failed+=("$check")
    fi
  done
  [ ${#failed[@]} -eq 0 ] || die "failed: ${failed[*]}"
}
