csi_proto_lib = static_library('appendfs_csi_proto', csi_proto,
  include_directories: root, dependencies: [grpc, protobuf])

# A separate target, because client/appendfs.h and common/os/file_system.h both declare `File` and
# so cannot share a unity source.
csi_controller_lib = static_library('appendfs_csi_controller',
  'controller/admin_connection.cc',
  'controller/attachments.cc',
  'controller/controller_service.cc',
  'controller/volume_parameters.cc',
  'controller/volume_store.cc',
  csi_proto[0], csi_proto[2],
  dependencies: [cli_support, grpc])

programs += executable('appendfs-csi',
  'base/identity_store.cc',
  'base/names.cc',
  'base/requests.cc',
  'base/volume_locks.cc',
  'node/kernel_mounts.cc',
  'node/keeper_process.cc',
  'node/mount_directory.cc',
  'node/mount_supervisor.cc',
  'node/node_service.cc',
  'node/node_volumes.cc',
  'plugin_server.cc',
  'main.cc',
  csi_proto[0], csi_proto[2],
  link_with: [csi_controller_lib, csi_proto_lib],
  dependencies: [cli_support, grpc],
  install: true,
  install_dir: get_option('sbindir'))
