# gRPC servers and channels.
rpc_lib = static_library('appendfs_rpc',
  'acceptor.cc',
  'channel.cc',
  'connection_server.cc',
  'grpc_server_set.cc',
  'interceptors.cc',
  'reconnecting_channel.cc',
  'peer.cc',
  'prepare.cc',
  'server.cc',
  'server_cert_verifier.cc',
  'status.cc',
  include_directories: root,
  dependencies: [security, services, grpc_reflection, glog])
rpc = declare_dependency(link_with: rpc_lib, dependencies: [security, services, grpc_reflection])
