# The append protocol as state machines, without threads, I/O or clocks.
chunkserver_core_lib = static_library('appendfs_chunkserver_core',
  'dedup_table.cc',
  'read_index_tracker.cc',
  'replica.cc',
  'sequencer.cc',
  'time_index.cc',
  'chain_policy.cc',
  'replication_chain.cc',
  include_directories: root,
  dependencies: common)
chunkserver_core = declare_dependency(link_with: chunkserver_core_lib, dependencies: common)
