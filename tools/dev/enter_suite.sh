#!/usr/bin/env bash
# usage: enter_suite.sh DIRECTORY COMMAND...
# Runs COMMAND in the system at DIRECTORY/root, with the current directory at /src and
# DIRECTORY/build at /src/build. The mounts are private, so deleting DIRECTORY is always safe.
set -euo pipefail
[ "$1" = --unshared ] || exec unshare --mount "$0" --unshared "$@"
directory=$2
root=$directory/root
shift 2

mkdir -p build "$directory/build" "$root/src"
# Tests that create mount namespaces need a root directory that is a mount point.
mount --bind "$root" "$root"
for name in dev proc sys; do
  mount --rbind "/$name" "$root/$name"
done
# No Debian release has GCC 16, so the system borrows this machine's, unless that is part of /usr.
compiler=$(realpath "$(command -v "${CXX:-c++}")")
prefix=$(realpath "$(dirname "$("$compiler" -print-libgcc-file-name)")/../../../..")
if [ "$prefix" != /usr ]; then
  mkdir -p "$root$prefix" "$(dirname "$root$compiler")"
  touch "$root$compiler"
  mount --bind "$prefix" "$root$prefix"
  mount --bind "$compiler" "$root$compiler"
  export CXX=$compiler
fi
mount --bind . "$root/src"
mount --bind "$directory/build" "$root/src/build"
# Not chroot, which a test would leave whenever it enters another mount namespace.
cd "$root"
pivot_root . .
umount -l .
exec chroot . /usr/bin/env --chdir=/src PATH=/usr/sbin:/usr/bin LC_ALL=C.UTF-8 "$@"
