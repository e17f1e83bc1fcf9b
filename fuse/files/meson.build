# Open files and directories, and the inodes that the kernel caches.
fuse_files_sources = files(
  'virtual_xattrs.cc',
  'directory_handle.cc',
  'file_handle.cc',
  'inode_map.cc',
  'kernel_leases.cc',
  'lookup_pins.cc',
  'writeback_errors.cc',
  'early_ack_policy.cc',
  'write_position.cc',
  'kernel_names.cc',
  'local_changes.cc',
  'page_cache_read.cc',
  'follower_tracker.cc',
  'handle_journal.cc')
