# The C++ interface, client/appendfs.h, for programs outside of this tree: one static library, as
# C++ has no interface that outlives a release, and the headers that it includes.
programs += custom_target('appendfs-cpp',
  input: [client_libs, links_lib, rpc_lib, security_lib, common_lib, services_lib, messages_lib],
  output: 'libappendfs-cpp.a',
  command: [files('join_archives.sh'), '@OUTPUT@', '@INPUT@'],
  install: true,
  install_dir: get_option('libdir'))

headers = {
  'client': ['appendfs', 'append_queue', 'file_locks'],
  'common': ['buffer', 'clock', 'file_lock', 'ids', 'interruption', 'status', 'str_cat'],
}
foreach part, names : headers
  foreach name : names
    install_headers(meson.project_source_root() / part / name + '.h',
      subdir: 'appendfs' / 'cpp' / part)
  endforeach
endforeach

absl_names = []
foreach one : absl
  absl_names += one.name()
endforeach
pkgconfig.generate(
  name: 'appendfs-cpp',
  filebase: 'appendfs-cpp',
  description: 'The C++ interface to an AppendFS cluster (client/appendfs.h)',
  subdirs: 'appendfs/cpp',
  libraries: ['-L${libdir}', '-lappendfs-cpp', '-lgrpc++_reflection', glog],
  requires: ['grpc++', 'protobuf', 'libisal', 'openssl'] + absl_names)
