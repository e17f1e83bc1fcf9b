# The keeper process, and the daemon's side of a restart.
fuse_keeper_lib = static_library('appendfs_fuse_keeper',
  'keeper.cc',
  'keeper_channel.cc',
  'pending_requests.cc',
  'restore_handles.cc',
  'supervised_daemon.cc',
  'entry_invalidator.cc',
  include_directories: root,
  dependencies: fuse_state)
fuse_keeper = declare_dependency(link_with: fuse_keeper_lib, dependencies: fuse_state)
