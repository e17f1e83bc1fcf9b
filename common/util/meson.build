# Checksums, containers, executors, units and addresses.
common_util_lib = static_library('appendfs_common_util',
  'adaptive_ticker.cc',
  'address.cc',
  'batch_scope.cc',
  'batching_executor.cc',
  'plural.cc',
  'crc32c.cc',
  'failure_domain.cc',
  'low_priority_executor.cc',
  'suggest.cc',
  'units.cc',
  'text_lines.cc',
  'thread_executor.cc',
  'time_parser.cc',
  'worker_pool.cc',
  include_directories: root,
  dependencies: [common_base, isal])
common_util = declare_dependency(link_with: common_util_lib, dependencies: common_base)
