csi_proto_lib = static_library('appendfs_csi_proto', csi_proto,
  include_directories: root, dependencies: [grpc, protobuf])

csi_base_lib = static_library('appendfs_csi_base',
  'base/identity_store.cc',
  'base/mount_options.cc',
  'base/names.cc',
  'base/publish_context.cc',
  'base/requests.cc',
  'base/volume_locks.cc',
  csi_proto[0], csi_proto[2],
  link_with: fuse_options_lib,
  dependencies: [cli_support, grpc])
# The parts of base/ that appendfs-bootstrap uses too.
csi_shared_lib = static_library('appendfs_csi_shared',
  'base/probe_server.cc',
  'base/volume_parameters.cc',
  dependencies: [cli_support, http])

# A separate target, because client/appendfs.h and common/os/file_system.h both declare `File` and
# so cannot share a unity source.
csi_controller_lib = static_library('appendfs_csi_controller',
  'controller/admin_connection.cc',
  'controller/attachments.cc',
  'controller/controller_service.cc',
  'controller/volume_store.cc',
  csi_proto[0], csi_proto[2],
  dependencies: [cli_support, grpc])

programs += executable('appendfs-csi',
  'node/kernel_mounts.cc',
  'node/keeper_process.cc',
  'node/mount_directory.cc',
  'node/mount_supervisor.cc',
  'node/node_service.cc',
  'node/node_volumes.cc',
  'plugin_server.cc',
  'main.cc',
  csi_proto[0], csi_proto[2],
  link_with: [csi_controller_lib, csi_base_lib, csi_shared_lib, csi_proto_lib],
  dependencies: [cli_support, grpc, http],
  install: true,
  install_dir: get_option('sbindir'))

programs += executable('appendfs-bootstrap',
  'bootstrap/main.cc',
  'bootstrap/master_start.cc',
  'bootstrap/secret_client.cc',
  'bootstrap/token_publisher.cc',
  link_with: csi_shared_lib,
  dependencies: [cli_support, http, s3],
  install: true,
  install_dir: get_option('sbindir'))
