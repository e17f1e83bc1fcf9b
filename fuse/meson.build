# The layers, from the lowest to the highest (tests/include_rule has the order).
subdir('kernel')
subdir('files')
subdir('state')
subdir('inotify')
subdir('ops')
subdir('keeper')
fuse_core_lib = static_library('appendfs_fuse_core',
  fuse_kernel_sources, fuse_files_sources, fuse_state_sources, fuse_inotify_sources,
  fuse_ops_sources, fuse_keeper_sources,
  dependencies: [client_restart, fuse3])
fuse_core = declare_dependency(link_with: fuse_core_lib, dependencies: client_restart)

subdir('daemon')
