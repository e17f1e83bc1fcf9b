test('fuse', executable('fuse_test',
    'call_stats_test.cc', 'description_test.cc', 'directory_handle_test.cc', 'fake_client.cc', 'fake_namespace.cc',
    'file_handle_spool_test.cc', 'file_handle_test.cc',
    'init_reply_test.cc', 'inode_map_test.cc', 'interrupt_watch_test.cc', 'kernel_leases_test.cc', 'kernel_patience_test.cc',
    'options_test.cc', 'outlook_test.cc', 'request_threads_test.cc', 'spool_news_test.cc',
    'write_position_test.cc', 'lookup_pins_test.cc',
    dependencies: [fuse, gtest, gmock], override_options: unoptimized), suite: 'unit', protocol: 'gtest')

# Mounts of this process that the kernel serves, each with one client in memory.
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
  dependencies: [fuse, gtest], override_options: unoptimized)
# What its tests wait for, they wait for half a minute.
test('fuse_kernel_mount', exe, suite: 'unit', protocol: 'gtest', timeout: 120)
