# Types and errors that all layers of the client library share.
client_base_sources = files(
  'append_errors.cc',
  'local_host.cc')

# The layers, from the lowest to the highest (tests/include_rule has the order).
subdir('restart')
subdir('rpc')
subdir('spool')
subdir('append')
subdir('read')
subdir('meta')
subdir('impl')
subdir('offline')
subdir('follow')

client_lib = static_library('appendfs_client',
  client_base_sources, client_rpc_sources, client_append_sources,
  client_read_sources, client_meta_sources, client_impl_sources, client_offline_sources,
  client_follow_sources,
  dependencies: [common, links, rpc, glog])
# A separate target, because client/appendfs.h and common/os/file_system.h both declare `File`.
client_spool_lib = static_library('appendfs_client_spool', client_spool_sources,
  dependencies: [common, links, rpc, glog])
client_libs = [client_lib, client_spool_lib, client_restart_lib]
client = declare_dependency(link_with: client_libs, dependencies: [common, links, rpc, glog])

subdir('c')
subdir('cpp')
