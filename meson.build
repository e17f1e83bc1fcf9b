project('appendfs', 'cpp',
  version: files('VERSION'),
  license: 'Apache-2.0',
  meson_version: '>=1.0',
  # The compiler spends most of its time on headers, so a target is compiled as one unit, and
  # neighbouring layers share a target. Names in unnamed namespaces must differ within a target.
  default_options: [
    'unity=on',
    'unity_size=128',
    'buildtype=release',
    'optimization=2',
    'b_ndebug=false',
    'b_pie=true',
    'warning_level=2',
    'default_library=static',
  ])

cpp = meson.get_compiler('cpp')
is_gcc = cpp.get_id() == 'gcc'
assert(cpp.version().version_compare(is_gcc ? '>=16' : '>=22'),
  'AppendFS needs GCC 16 or Clang 22, but the compiler is @0@ @1@: set CXX'.format(cpp.get_id(), cpp.version()))
# Debian 12's Meson does not know this value of `cpp_std`.
add_project_arguments('-std=c++23', language: 'cpp')
# Its Abseil forgets <cstdint>, includes <ciso646>, which warns, and has an empty hash table that GCC
# believes to be freed.
add_project_arguments('-includecstdint', '-Wno-cpp', '-Wno-free-nonheap-object', language: 'cpp')
# Since version 18, Clang mangles some templates differently from the GCC that built Debian's Abseil.
if not is_gcc
  add_project_arguments('-fclang-abi-compat=17', language: 'cpp')
endif
# The packages and libappendfs run on hosts whose C++ runtime is older than the compiler's. A program
# exports its copy, so that Debian's libraries use it too: if the two copies share only some of their
# symbols, they disagree on the indexes of locale facets, and crash.
if is_gcc and get_option('b_sanitize') == 'none'
  add_project_link_arguments('-static-libstdc++', '-Wl,--export-dynamic', language: 'cpp')
endif
add_project_arguments('-D_FILE_OFFSET_BITS=64', language: 'cpp')
# Unity builds include sources by their absolute path. With that path in __FILE__, ccache could not
# share its results between checkouts.
add_project_arguments('-fmacro-prefix-map=' + meson.global_build_root() + '/=', language: 'cpp')
if get_option('planted')
  add_project_arguments('-DAPPENDFS_PLANTED', language: 'cpp')
endif
add_project_arguments(cpp.get_supported_arguments(
  '-Wno-missing-field-initializers', '-Wno-unused-parameter', '-Wnon-virtual-dtor',
  '-Wthread-safety'), language: 'cpp')

# Debian's hardening flags (dpkg-buildflags), so that the tests run what the packages ship.
add_project_arguments('-Werror=format-security', cpp.get_supported_arguments(
  '-fstack-protector-strong', '-fstack-clash-protection', '-fcf-protection',
  '-mbranch-protection=standard'), language: 'cpp')
# Only Debian's own compiler and linker default to the last two; the symbol packages need the id.
add_project_link_arguments('-Wl,-z,relro', '-Wl,--build-id', '-Wl,--enable-new-dtags',
  language: 'cpp')
# The fortified functions need optimization, and hide calls from the sanitizers.
if get_option('optimization') != '0' and get_option('b_sanitize') == 'none' and not get_option('fuzz')
  add_project_arguments('-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=2', language: 'cpp')
endif
# Line tables for the symbol packages. They add no measurable compile time.
if not get_option('debug')
  add_project_arguments('-g1', language: 'cpp')
endif

root = include_directories('.')
# Only for the targets with common/version.cc, so that a new version recompiles little.
version_define = '-DAPPENDFS_VERSION="@0@"'.format(meson.project_version())

protobuf = dependency('protobuf')
grpc = dependency('grpc++')
grpc_reflection = cpp.find_library('grpc++_reflection')
# Current releases of glog and cpp-httplib install only CMake files.
glog = dependency('libglog', 'glog', modules: 'glog::glog')
isal = dependency('libisal')
openssl = dependency('openssl')
asio = declare_dependency(compile_args: ['-DASIO_STANDALONE', '-DASIO_NO_DEPRECATED'], dependencies: dependency('threads'))
assert(cpp.has_header('asio.hpp'), 'asio.hpp is missing (Debian: libasio-dev)')
cli11 = dependency('CLI11')
httplib = dependency('cpp-httplib', 'httplib', modules: 'httplib::httplib')
prometheus = dependency('prometheus-cpp-core')
threads = dependency('threads')
absl = [
  dependency('absl_status'), dependency('absl_statusor'), dependency('absl_strings'),
  dependency('absl_cord'), dependency('absl_synchronization'), dependency('absl_time'),
  dependency('absl_flat_hash_map'), dependency('absl_flat_hash_set'),
  dependency('absl_any_invocable'), dependency('absl_inlined_vector'),
]
# This Abseil deprecates `MutexLock(Mutex*)` and `Lock()`, and Debian's has no replacements for them.
if absl[0].version().version_compare('>=20250814')
  add_project_arguments('-Wno-deprecated-declarations', language: 'cpp')
endif
# Without NDEBUG, the headers of current Abseil call functions that only its debug builds contain.
mutex_program = '''#include <absl/synchronization/mutex.h>
                   int main() { absl::Mutex mutex; }'''
if not cpp.links(mutex_program, dependencies: absl, name: 'absl::Mutex without NDEBUG')
  add_project_arguments('-DNDEBUG', language: 'cpp')
endif

programs = []
subdir('proto')
subdir('common')
subdir('client')
# Other projects want the library: dependency('appendfs').
if meson.is_subproject()
  subdir_done()
endif

rocksdb = dependency('rocksdb')
fuse3 = dependency('fuse3')
json = dependency('nlohmann_json')
re2 = dependency('re2')
zlib = dependency('zlib')
zstd = dependency('libzstd')
lzma = dependency('liblzma')
lz4 = dependency('liblz4')
bzip2 = cpp.find_library('bz2', has_headers: 'bzlib.h')

subdir('common/search')
subdir('common/web')
subdir('common/s3')
subdir('client/search')
subdir('master')
subdir('chunkserver')
subdir('fuse')
subdir('cli')
subdir('csi')
subdir('man')
subdir('go')
subdir('python')
subdir('packaging/completion')
subdir('packaging/grafana')
subdir('packaging/locate')
subdir('packaging/logtail')
subdir('packaging/logwatch')
subdir('packaging/prometheus')
subdir('packaging/systemd')
alias_target('programs', programs)
# What `./dev up` runs. These targets have the install tag `cluster`.
alias_target('cluster', appendfs, master_program, chunkserver_program, mount_program)
if get_option('tests')
  gtest = dependency('gtest_main')
  gmock = dependency('gmock')
  subdir('tests')
elif get_option('fuzz')
  subdir('tests/fuzz')
endif
