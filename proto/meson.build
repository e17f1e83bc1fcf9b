# protoc runs in the root, so that headers are included as "proto/x.pb.h". As a subproject, our root
# is below that of the main project.
source_root = meson.project_source_root().replace(meson.global_source_root(), '@SOURCE_ROOT@')
build_root = meson.project_build_root().replace(meson.global_build_root(), '@BUILD_ROOT@')
protoc = find_program('protoc')
grpc_plugin = find_program('grpc_cpp_plugin')

# The messages of appends, reads, metadata requests and chunk reports, and all that they import.
# The others, except `locks`, are optimized for code size, which halves their compile time.
core_protos = ['types', 'master', 'master_calls', 'registry', 'chunkserver', 'meta_log', 'consensus',
  'search', 'position', 'pressure', 'security', 'masters', 'archive_object']
message_sources = []
core_sources = []
admin_sources = []
foreach name : ['types', 'master', 'master_calls', 'registry', 'admin', 'chunkserver', 'meta_log', 'mount', 'locks', 'fleet', 'events', 'pressure', 'scrub', 'fsck', 'trash', 'quota', 'backup', 'owners', 'presence', 'settings', 'trace', 'masters', 'consensus', 'security', 'search', 'retention', 'compression', 'sessions', 'position', 'console', 'expiry', 'rotation', 'archive', 'archive_object', 'archive_data']
  message_sources += custom_target(name + '_pb',
    input: name + '.proto',
    output: [name + '.pb.h', name + '.pb.cc'],
    depend_files: files('types.proto', 'master.proto', 'pressure.proto', 'registry.proto', 'admin.proto', 'masters.proto', 'search.proto', 'security.proto'),
    command: [protoc, '-I' + source_root, '--cpp_out=' + build_root, '@INPUT@'],
    install: name == 'types',  # client/appendfs.h includes it
    install_dir: [get_option('includedir') / 'appendfs' / 'cpp' / 'proto', false])
  if name in core_protos
    core_sources += message_sources[-1][1]
  else
    admin_sources += message_sources[-1][1]
  endif
endforeach
service_sources = []
foreach name : ['registry', 'admin', 'chunkserver', 'mount', 'locks', 'fleet', 'events', 'pressure', 'scrub', 'fsck', 'trash', 'quota', 'backup', 'owners', 'presence', 'settings', 'trace', 'masters', 'security', 'retention', 'compression', 'sessions', 'console', 'expiry', 'rotation', 'archive', 'archive_data']
  service_sources += custom_target(name + '_grpc',
    input: name + '.proto',
    output: [name + '.grpc.pb.h', name + '.grpc.pb.cc'],
    depend_files: files('types.proto', 'pressure.proto', 'masters.proto', 'search.proto', 'security.proto'),
    command: [protoc, '-I' + source_root, '--grpc_out=' + build_root,
      '--plugin=protoc-gen-grpc=' + grpc_plugin.full_path(), '@INPUT@'])
endforeach

message_headers = []
foreach target : message_sources
  message_headers += target[0]
endforeach
service_headers = []
foreach target : service_sources
  service_headers += target[0]
endforeach

quiet = ['-Wno-unused-parameter', '-Wno-array-bounds', '-Wno-stringop-overflow']
# Joining relies on the names inside protoc's sources, which change between its releases.
message_options = []
if protobuf.version().version_compare('<4')
  join_messages = [find_program('python3'), files('../tools/build/join_messages.py'), '@OUTPUT@',
    '@INPUT@']
  admin_sources = custom_target(input: admin_sources, output: 'admin_messages.cc',
    command: join_messages)
  core_sources = custom_target(input: core_sources, output: 'core_messages.cc',
    command: join_messages)
else
  message_options = ['unity=off']
endif
admin_messages_lib = static_library('appendfs_admin_messages', admin_sources, message_headers,
  include_directories: root, dependencies: protobuf, cpp_args: quiet,
  override_options: message_options)
messages_lib = static_library('appendfs_messages', core_sources, message_headers,
  link_whole: admin_messages_lib, include_directories: root, dependencies: protobuf,
  cpp_args: quiet, override_options: message_options)
services_lib = static_library('appendfs_services', service_sources, message_headers,
  include_directories: root, dependencies: [grpc, protobuf], cpp_args: quiet)

# Most code depends on the messages only. Only the gRPC adapters depend on the services.
messages = declare_dependency(link_with: messages_lib, sources: message_headers,
  include_directories: root, dependencies: protobuf)
services = declare_dependency(link_with: services_lib, sources: [message_headers, service_headers],
  include_directories: root, dependencies: [messages, grpc])

# Only appendfs-csi uses this file, and compiles it into a library of its own.
csi_proto = custom_target('csi_proto',
  input: 'csi.proto',
  output: ['csi.pb.h', 'csi.pb.cc', 'csi.grpc.pb.h', 'csi.grpc.pb.cc'],
  command: [protoc, '-I' + source_root, '--cpp_out=' + build_root, '--grpc_out=' + build_root,
    '--plugin=protoc-gen-grpc=' + grpc_plugin.full_path(), '@INPUT@'])
