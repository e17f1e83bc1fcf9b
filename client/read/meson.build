# The read path: replica choice, hedged reads, read-ahead and the block cache.
client_read_sources = files(
  'block_cache.cc',
  'chunk_list.cc',
  'reader.cc',
  'record_reader.cc',
  'replica_order.cc',
  'replica_reader.cc',
  'time_index_reader.cc',
  'time_range.cc',
  'time_search.cc',
  'timed_line_reader.cc')
