#!/bin/bash
# Makes what a user of a release leaves behind, for later releases to open:
#   make_stored.sh STAGE OUT
# STAGE is its installed tree (bin, sbin); OUT a directory for stopped.tar.xz, crashed.tar.xz and
# what they must show: expected.json, quotas.json, acknowledged; and for the closed cluster,
# closed.tar.xz and closed.json; archived.tar.xz; rotated.tar.xz; and hosts.tar.xz. Needs root and
# /dev/fuse.
# The paths inside are fixed, for a cluster's file names its directories; who opens it elsewhere
# rewrites that file.
set -eu -o pipefail
# In namespaces of its own the fixed ports are free, the data gets no real host name, and no
# process outlives the script.
if [ $$ -ne 1 ]; then
  exec unshare --net --uts --pid --fork --mount-proc bash "$0" "$@"
fi
hostname stored
ip link set lo up
stage=$(realpath "$1")
out=$(realpath -m "$2")
here=$(cd "$(dirname "$0")" && pwd)
export PATH=$stage/bin:$stage/sbin:$PATH
root=/tmp/appendfs-compat dir=/tmp/appendfs-compat/d mount=/tmp/appendfs-compat/m
[ ! -e "$root" ] || { echo "make_stored.sh: $root is there already: another one runs, or remove it" >&2; exit 1; }
mkdir -p "$root" "$out"
export APPENDFS_MASTER=127.0.0.1:23400

clean_up() {
  cd /
  appendfs cluster stop --dir "$dir" >/dev/null 2>&1 || true
  umount -l "$mount" 2>/dev/null || true
  rm -rf "$root"
}
trap clean_up EXIT

# archive NAME: without the programs' logs, which name the paths of this machine.
archive() {
  XZ_OPT=-6 tar -C /tmp --exclude=appendfs-compat/d/log --warning=no-file-ignored \
    -cJf "$out/$1.tar.xz" appendfs-compat/d
}

appendfs cluster start --dir "$dir" --closed=false --chunkservers 3 --chunk-bytes 1M --port 23400 \
  --mount "$mount" >/dev/null
cd "$mount"
mkdir -p web/a/b 'with space' "$(printf 'b\344r')" quota trashy
for i in $(seq 40); do echo "line $i of a small log" >>web/small.log; done
python3 - <<'PYTHON'
import os

log = os.open("web/big.log", os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o640)
for i in range(3000):
    os.write(log, b"%07d " % i + b"x" * (900 + i % 200) + b"\n")
os.fsync(log)
os.close(log)
PYTHON
# A recovery or two in its history.
appendfs cluster kill cs2 --dir "$dir" >/dev/null
for i in $(seq 20); do echo "while a server is away $i" >>web/big.log; done
appendfs cluster restart cs2 --dir "$dir" >/dev/null
echo once >'with space/ä ö.log'
echo bytes >"$(printf 'b\344r/n\351.log')"
ln -s ../small.log web/a/link
ln web/small.log web/a/hard
: >web/empty
chmod 4750 web/a/hard
chown 1000:1001 web/big.log
chmod 1777 quota
touch -d '2024-02-29 12:34:56.789 UTC' web/empty web/a
python3 - <<'PYTHON'
import os

os.setxattr("web/small.log", "user.team", b"edge\x00\xff")
os.setxattr("web", "user.x", b"y" * 3000)
PYTHON
appendfs quota set /quota --bytes 50M --files 100 >/dev/null
appendfs trash keep 30d >/dev/null
echo gone >trashy/gone.log
rm trashy/gone.log
appendfs admin config set repair-rate 50M >/dev/null
cd /
sleep 2 # what is told later of times and uses
python3 "$here/state.py" "$mount" >"$out/expected.json"
appendfs quota ls --json >"$out/quotas.json"

# Everything is killed at once, in the middle of its work.
acknowledge() {
  for i in $(seq 200); do
    echo "acknowledged $i" | appendfs append /web/crash.log || return 0
    echo "$i" >"$root/acknowledged"
  done
}
acknowledge >/dev/null 2>&1 &
writer=$!
sleep 3
pids=$(appendfs cluster status --dir "$dir" --json | python3 -c 'import json, sys
print(*[p["pid"] for p in json.load(sys.stdin)["processes"] if p.get("pid")])')
# shellcheck disable=SC2086 # several
kill -9 $pids
wait $writer || true
umount -l "$mount" 2>/dev/null || true
cp "$root/acknowledged" "$out/acknowledged"
archive crashed

appendfs cluster start --dir "$dir" >/dev/null
sleep 3 # in which it mends itself
appendfs cluster stop --dir "$dir" >/dev/null
archive stopped

rm -rf "$dir"
APPENDFS_STAGE=$stage PYTHONPATH=$here/.. python3 -B -m promises.make_stored_closed "$out"
archive closed

rm -rf "$dir"
APPENDFS_STAGE=$stage PYTHONPATH=$here/.. python3 -B -m promises.make_stored_archived
archive archived

rm -rf "$dir"
APPENDFS_STAGE=$stage PYTHONPATH=$here/.. python3 -B -m promises.make_stored_rotated
archive rotated

rm -rf "$dir"
APPENDFS_STAGE=$stage PYTHONPATH=$here/.. python3 -B -m promises.make_stored_hosts
archive hosts
