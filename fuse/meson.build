# The layers, from the lowest to the highest (tests/include_rule has the order).

# Requests of the kernel: their callers, threads, interrupts and timeouts.
fuse_kernel_sources = files(
  'kernel/attributes.cc',
  'kernel/call_stats.cc',
  'kernel/caller.cc',
  'kernel/current_call.cc',
  'kernel/init_reply.cc',
  'kernel/interrupt_monitor.cc',
  'kernel/kernel_flags.cc',
  'kernel/request_threads.cc',
  'kernel/request_timeout_guard.cc')

# Open files and directories, and the inodes that the kernel caches.
fuse_files_sources = files(
  'files/creation_gate.cc',
  'files/directory_handle.cc',
  'files/follower_tracker.cc',
  'files/inode_map.cc',
  'files/kernel_leases.cc',
  'files/kernel_names.cc',
  'files/local_changes.cc',
  'files/local_locks.cc',
  'files/lookup_pins.cc',
  'files/open_logs.cc',
  'files/page_cache_read.cc',
  'files/virtual_xattrs.cc')

# The write path. The simulator links it without libfuse.
fuse_write_lib = static_library('appendfs_fuse_write',
  'files/early_ack_policy.cc',
  'files/file_handle.cc',
  'files/handle_journal.cc',
  'files/line_buffer.cc',
  'files/write_core.cc',
  'files/write_position.cc',
  'files/writeback_errors.cc',
  dependencies: client_restart)

# The options and the shared state of one mount.
fuse_state_sources = files(
  'state/default_options.cc',
  'state/inherited_descriptors.cc',
  'state/kept_names.cc',
  'state/mount_state.cc',
  'state/spool_logger.cc',
  'state/synced_lines.cc')

# The CSI driver checks options with this too, and does not link the rest.
fuse_options_lib = static_library('appendfs_fuse_options', 'state/options.cc',
  dependencies: client_restart)

# The option `inotify`: repeats the changes of other hosts as calls on this mount.
fuse_inotify_sources = files(
  'inotify/directory_tracker.cc',
  'inotify/event_queue.cc',
  'inotify/event_sender.cc',
  'inotify/growth_poller.cc',
  'inotify/inotify_relay.cc',
  'inotify/listing_diff.cc',
  'inotify/notifier.cc',
  'inotify/notifier_filter.cc',
  'inotify/notifier_process.cc',
  'inotify/stale_entry_evictor.cc',
  'inotify/watch_scanner.cc',
  'inotify/watch_warner.cc')

# The FUSE callbacks.
fuse_ops_sources = files(
  'ops/open_node.cc',
  'ops/operations_attributes.cc',
  'ops/operations_counted.cc',
  'ops/operations_data.cc',
  'ops/operations_directories.cc',
  'ops/operations_files.cc',
  'ops/operations_locks.cc',
  'ops/operations_names.cc',
  'ops/operations_system.cc',
  'ops/operations_xattrs.cc',
  'ops/outage_guard.cc',
  'ops/own_remainders.cc',
  'ops/page_fills.cc',
  'ops/reply.cc')

# The keeper process, and the daemon's side of a restart.
fuse_keeper_sources = files(
  'keeper/entry_invalidator.cc',
  'keeper/keeper.cc',
  'keeper/keeper_channel.cc',
  'keeper/pending_requests.cc',
  'keeper/restore_handles.cc',
  'keeper/supervised_daemon.cc')

fuse_core_lib = static_library('appendfs_fuse_core',
  fuse_kernel_sources, fuse_files_sources, fuse_state_sources, fuse_inotify_sources,
  fuse_ops_sources, fuse_keeper_sources,
  dependencies: [client_restart, fuse3])
fuse_core = declare_dependency(
  link_with: [fuse_core_lib, fuse_write_lib, fuse_options_lib] + client_libs,
  dependencies: client_restart)

subdir('daemon')
