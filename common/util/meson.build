# Checksums, containers, executors, units and addresses.
common_util_sources = files(
  'adaptive_ticker.cc',
  'address.cc',
  'append_tally.cc',
  'batch_scope.cc',
  'batching_executor.cc',
  'plural.cc',
  'crc32c.cc',
  'failure_domain.cc',
  'low_priority_executor.cc',
  'suggest.cc',
  'units.cc',
  'thread_executor.cc',
  'time_parser.cc',
  'worker_pool.cc')
