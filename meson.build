project('appendfs', 'cpp',
  version: files('VERSION'),
  license: 'Apache-2.0',
  meson_version: '>=1.0',
  # The compiler spends most of its time on headers, so a target is compiled as one unit, and
  # neighbouring layers share a target. Names in unnamed namespaces must differ within a target.
  default_options: [
    'unity=on',
    'unity_size=128',
    'cpp_std=c++20',
    'buildtype=release',
    'optimization=2',
    'b_ndebug=false',
    'b_pie=true',
    'warning_level=2',
    'default_library=static',
  ])

cpp = meson.get_compiler('cpp')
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
if get_option('trial')
  add_project_link_arguments(cpp.get_supported_link_arguments('-fuse-ld=gold'), language: 'cpp')
endif

root = include_directories('.')

# Options of targets, by how much their speed matters. Targets without any are the data path.
less_optimized = []      # administration and startup
background_options = []  # the management of chunks, and the S3 client
frontend_options = []    # generated messages, and the CLI's file subcommands
if get_option('optimization') in ['1', '2']
  less_optimized = ['optimization=1']
  if get_option('trial')
    less_optimized = ['optimization=g']
    background_options = ['optimization=g']
    frontend_options = ['optimization=1']
  endif
endif

protobuf = dependency('protobuf')
grpc = dependency('grpc++')
grpc_reflection = cpp.find_library('grpc++_reflection')
glog = dependency('libglog')
isal = dependency('libisal')
openssl = dependency('openssl')
asio = declare_dependency(compile_args: ['-DASIO_STANDALONE', '-DASIO_NO_DEPRECATED'], dependencies: dependency('threads'))
assert(cpp.has_header('asio.hpp'), 'asio.hpp is missing (Debian: libasio-dev)')
cli11 = dependency('CLI11')
httplib = dependency('cpp-httplib')
prometheus = dependency('prometheus-cpp-core')
threads = dependency('threads')
absl = [
  dependency('absl_status'), dependency('absl_statusor'), dependency('absl_strings'),
  dependency('absl_cord'), dependency('absl_synchronization'), dependency('absl_time'),
  dependency('absl_flat_hash_map'), dependency('absl_flat_hash_set'),
  dependency('absl_any_invocable'), dependency('absl_inlined_vector'),
]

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
if not get_option('trial')
  subdir('csi')
endif
subdir('man')
subdir('go')
subdir('python')
subdir('packaging/completion')
subdir('packaging/grafana')
subdir('packaging/locate')
subdir('packaging/prometheus')
subdir('packaging/systemd')
alias_target('programs', programs)
if get_option('tests')
  gtest = dependency('gtest_main')
  gmock = dependency('gmock')
  subdir('tests')
elif get_option('fuzz')
  subdir('tests/fuzz')
endif
