# The keeper process, and the daemon's side of a restart.
fuse_keeper_sources = files(
  'keeper.cc',
  'keeper_channel.cc',
  'pending_requests.cc',
  'restore_handles.cc',
  'supervised_daemon.cc',
  'entry_invalidator.cc')
