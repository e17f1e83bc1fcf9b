# Types and errors that all layers of the client library share.
client_base_lib = static_library('appendfs_client_base',
  'append_errors.cc',
  'local_host.cc',
  include_directories: root,
  dependencies: [links, rpc, absl, glog, threads])
client_base = declare_dependency(link_with: client_base_lib,
  dependencies: [links, rpc, absl, glog, threads])

# One library for each layer, from the lowest to the highest (tests/include_rule has the order).
subdir('restart')
subdir('rpc')
subdir('spool')
subdir('append')
subdir('read')
subdir('meta')
subdir('impl')
subdir('offline')
subdir('follow')

client_libs = [client_follow_lib, client_offline_lib, client_impl_lib, client_meta_lib,
  client_read_lib, client_append_lib, client_spool_lib, client_rpc_lib, client_restart_lib,
  client_base_lib]
client = declare_dependency(link_with: client_libs, include_directories: root,
  dependencies: [common, links, rpc, absl, glog, threads])

subdir('c')
subdir('cpp')
