#!/usr/bin/env bash
# usage: build_archives.sh DIRECTORY
# Builds static archives in DIRECTORY of the libraries for which Debian has no usable one. They are
# built from Debian's sources of the installed versions, so they match the installed headers and
# have Debian's security fixes.
set -euo pipefail
mkdir -p "$1"
cd "$1"
out=$PWD
packages=(libisal-dev prometheus-cpp-dev libcpp-httplib-dev libgoogle-glog-dev)
mapfile -t sources < <(dpkg-query -W -f '${source:Package}=${source:Version}\n' "${packages[@]}")
wanted="${sources[*]} $(cksum <"$0")"
[ "$(cat built 2>/dev/null)" != "$wanted" ] || exit 0
rm -rf work ./*.a built
mkdir -p work/{lists/partial,empty,cache}
cd work

# A private apt state, so that the machine needs no deb-src lines.
apt-get indextargets --format "deb-src \$(REPO_URI) \$(RELEASE) main" 'Origin: Debian' |
  sort -u >sources.list
apt=(apt-get -q -o "Dir::Etc::SourceList=$PWD/sources.list" -o "Dir::Etc::SourceParts=$PWD/empty"
  -o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD/cache")
"${apt[@]}" update
"${apt[@]}" source "${sources[@]}" || {
  echo "the mirror has no sources of the installed versions: upgrade ${packages[*]}" >&2
  exit 1
}

make -C libisal-*/ -f Makefile.unx lib units=crc lib_name="$out/libisal.a"

printf '#include "%s"\n' prometheus-cpp-*/core/src/{,detail/}*.cc >prometheus.cc
c++ -O2 -c prometheus.cc
ar rcs "$out/libprometheus-cpp-core.a" prometheus.o

read -ra features < <(pkg-config --cflags cpp-httplib)
python3 cpp-httplib-*/split.py --out httplib
c++ -O2 "${features[@]}" -c httplib/httplib.cc
ar rcs "$out/libcpp-httplib.a" httplib.o

# Debian's libglog.a needs libunwind.a, which is not position-independent and would cost the
# programs their address space randomization. CMake 4 refuses the policies that glog 0.6 asks for.
cmake -S google-glog-*/ -B glog -DCMAKE_CXX_FLAGS=-O2 -DBUILD_SHARED_LIBS=OFF -DBUILD_TESTING=OFF \
  -DWITH_UNWIND=OFF -DWITH_GTEST=OFF -DCMAKE_POLICY_VERSION_MINIMUM=3.5
cmake --build glog
cp glog/libglog.a "$out"

cd "$out"
rm -r work
echo "$wanted" >built
