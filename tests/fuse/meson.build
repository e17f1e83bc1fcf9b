test('fuse', executable('fuse_test',
    'kernel/call_stats_test.cc', 'files/virtual_xattrs_test.cc', 'files/directory_handle_test.cc',
    'fake_client.cc', 'fake_namespace.cc', 'files/file_handle_spool_test.cc',
    'files/file_handle_test.cc', 'kernel/init_reply_test.cc', 'files/inode_map_test.cc',
    'kernel/interrupt_monitor_test.cc', 'files/kernel_leases_test.cc',
    'kernel/request_timeout_guard_test.cc', 'state/options_test.cc',
    'files/early_ack_policy_test.cc', 'kernel/request_threads_test.cc',
    'state/spool_logger_test.cc', 'files/write_position_test.cc', 'files/lookup_pins_test.cc',
    'files/local_changes_test.cc', 'inotify/event_queue_test.cc', 'inotify/listing_diff_test.cc',
    'inotify/notifier_filter_test.cc', 'inotify/watch_scanner_test.cc',
    'state/inherited_descriptors_test.cc', 'files/follower_tracker_test.cc',
    'keeper/pending_requests_test.cc', 'keeper/restart_policy_test.cc', 'files/line_buffer_test.cc',
    'files/write_core_test.cc', 'kernel/caller_test.cc', 'files/rules_test.cc',
    'files/open_logs_test.cc',
    include_directories: root, override_options: test_options,
    dependencies: [fuse, fuse_core, gtest, gmock]),
  suite: 'unit', protocol: 'gtest')

# Real kernel mounts served by the test process, each with a fake client in memory.
exe = executable('fuse_kernel_mount_test',
  'fake_client.cc',
  'fake_namespace.cc',
  'kernel_mount/append_test.cc',
  'kernel_mount/attributes_test.cc',
  'kernel_mount/blocked.cc',
  'kernel_mount/durability_test.cc',
  'kernel_mount/exec_test.cc',
  'kernel_mount/interrupt_test.cc',
  'kernel_mount/kernel_mount.cc',
  'kernel_mount/mount_test.cc',
  'kernel_mount/names_test.cc',
  'kernel_mount/read_test.cc',
  'kernel_mount/page_cache_test.cc',
  dependencies: [fuse, gtest], override_options: test_options)
# The tests wait up to 30 s for each condition.
test('fuse_kernel_mount', exe, suite: 'unit', protocol: 'gtest', timeout: 120)

