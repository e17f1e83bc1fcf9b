#!/usr/bin/env bash
# usage: precompiled_headers.sh COMPILER ARGUMENT...
#
# Compiles one unit with precompiled library headers, which it keeps in $APPENDFS_PCH_DIR. ccache
# runs this script on a cache miss (CCACHE_PREFIX), so dependency files and the commands that
# clang-tidy sees do not change. Meson's own support precompiles headers once per target, which
# gains nothing here: most targets are a single unit.
set -euo pipefail

HEADERS=(
  algorithm array atomic chrono deque filesystem functional map memory optional random set span
  sstream string thread variant vector
  google/protobuf/{message,generated_message_reflection,extension_set,unknown_field_set}.h
)
ABSEIL_HEADERS=(
  absl/container/{btree_map,flat_hash_map,flat_hash_set}.h absl/status/statusor.h
  absl/functional/{any_invocable,function_ref}.h absl/strings/str_cat.h absl/synchronization/mutex.h
  absl/strings/str_{format,join,split}.h
)
MESSAGE_HEADERS=(proto/{master,chunkserver}.pb.h)

# A compilation with a precompiled header does not list all dependencies. They are taken from the
# preprocessor, which the same ccache process runs first (CCACHE_PREFIX_CPP).
included=$APPENDFS_PCH_DIR/$PPID.d
if [[ " $* " == *" -E "* ]]; then
  # ccache only hashes this output, so the macros need not be expanded.
  [[ $(realpath "$1") == *clang* ]] || set -- "$@" -fdirectives-only
  exec "$@" -MD -MF "$included" -MT ''
fi

# Fewer garbage collections and page faults in the compiler; neither changes its output.
[[ $1 == *clang* ]] || set -- "$@" --param=ggc-min-heapsize=1048576
export GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864

[ -z "${APPENDFS_FEW_WARNINGS:-}" ] || set -- "$@" -w

original=("$@")
command=() header_flags=() dependencies='' object=''
while [ $# -gt 0 ]; do
  case $1 in
    -MD) ;;
    -MF) dependencies=$2 && shift ;;
    -MQ | -MT) shift ;;
    -o) object=$2 && shift ;;
    -Wall | -Wextra) [ -n "${APPENDFS_FEW_WARNINGS:-}" ] || command+=("$1") ;;
    -fdiagnostics-*) command+=("$1") ;;
    -[Ofgm]* | -std=* | -pthread | -D_* | -DNDEBUG | -DGTEST_*) command+=("$1") header_flags+=("$1") ;;
    *) command+=("$1") ;;
  esac
  shift
done
if [ -z "$dependencies" ] || [ -z "$object" ] || [ ! -s "$included" ]; then exec "${original[@]}"; fi

{ printf %s "$object" && cat "$included"; } >"$dependencies"
rm "$included"

# A unit gets only the headers of libraries that it uses anyway.
uses() { grep -qF "$1" "$dependencies"; }
uses google/protobuf/message.h || exec "${original[@]}"
if uses absl/; then HEADERS+=("${ABSEIL_HEADERS[@]}"); fi
if uses common/status.h; then HEADERS+=("${MESSAGE_HEADERS[@]}"); fi
if uses gtest/gtest.h; then HEADERS+=(gtest/gtest.h); fi
if uses gmock/gmock.h; then HEADERS+=(gmock/gmock.h); fi

key=$(printf '%s\n' "${header_flags[@]}" "${HEADERS[@]}" | sort -u | sha256sum)
header=$APPENDFS_PCH_DIR/${key:0:16}.h
# Precompiling costs as much as it saves in three units, so rare combinations go without it. Only
# one job precompiles, and the others do not wait for it.
case "${header_flags[*]}" in
  *-O[12g]*-fPIC*-pthread*) min_uses=1 ;; # the flags of most libraries
  *-fPIE*) min_uses=5 ;;                  # more than there are programs, but fewer than tests
  *) min_uses=3 ;;
esac
echo >>"$header.uses"
if [ "$(wc -l <"$header.uses")" -ge $min_uses ] && mkdir "$header.lock" 2>/dev/null; then
  printf '#include <%s>\n' "${HEADERS[@]}" >"$header"
  "${command[0]}" "${header_flags[@]}" -I. -I.. -x c++-header "$header" -o "$header.new" &&
    mv "$header.new" "$header.gch"
fi
[ -e "$header.gch" ] || exec "${original[@]}"
exec "${command[@]}" -include "$header" -o "$object"
