# libappendfs.so.1, for C and all that can call C (calls.h says why it is two libraries).
c_functions_lib = static_library('appendfs_c_functions',
  'client_calls.cc',
  'connect.cc',
  'errors.cc',
  'files.cc',
  'follow.cc',
  'interruptions.cc',
  'locks.cc',
  'names.cc',
  'options.cc',
  'path_lookup.cc',
  'space.cc',
  'values.cc',
  include_directories: root,
  dependencies: [client, glog])
c_functions = declare_dependency(link_with: c_functions_lib, dependencies: client)

programs += shared_module('appendfs-client',
  name_prefix: '',
  link_whole: c_functions_lib,
  dependencies: client,
  link_args: '-Wl,--version-script=' + meson.current_source_dir() / 'client.map',
  link_depends: 'client.map',
  install: true,
  install_dir: get_option('libdir') / 'appendfs')

# "libprotobuf.so.32"
protobuf_file = run_command('readlink', '-f', protobuf.get_variable('libdir') / 'libprotobuf.so',
  check: true).stdout().strip().split('/')[-1].split('.')
protobuf_soname = '.'.join([protobuf_file[0], protobuf_file[1], protobuf_file[2]])

c_library = shared_library('appendfs', 'shim.cc', 'last_error.cc', 'loader.cc',
  version: '1.0.0',
  link_with: version_lib,
  include_directories: root,
  cpp_args: ['-fno-exceptions', '-fno-rtti', '-DAPPENDFS_PROTOBUF="@0@"'.format(protobuf_soname)],
  gnu_symbol_visibility: 'hidden',
  # The client's threads call into this library, so dlclose() must not unload it.
  link_args: ['-Wl,-z,nodelete', '-Wl,--version-script=' + meson.current_source_dir() / 'shim.map'],
  link_depends: 'shim.map',
  build_rpath: '$ORIGIN',
  install_rpath: '$ORIGIN/appendfs',
  install: true)
programs += c_library

install_headers('include/appendfs.h', subdir: 'appendfs')
pkgconfig = import('pkgconfig')
pkgconfig.generate(c_library,
  name: 'appendfs',
  description: 'Append to and read files of an AppendFS cluster',
  subdirs: 'appendfs')
meson.override_dependency('appendfs',
  declare_dependency(link_with: c_library, include_directories: include_directories('include'),
    version: meson.project_version()))
