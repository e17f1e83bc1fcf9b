# The append protocol as state machines, without threads, I/O or clocks.
chunkserver_core_sources = files(
  'dedup_table.cc',
  'read_index_tracker.cc',
  'replica.cc',
  'sequencer.cc',
  'time_index.cc',
  'replication_chain.cc')
