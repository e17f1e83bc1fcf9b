test('chunkserver_core', executable('chunkserver_core_test',
    'dedup_table_test.cc', 'replica_test.cc', 'sequencer_length_query_test.cc',
    'sequencer_test.cc', 'time_index_test.cc', 'replication_chain_test.cc',
    include_directories: root, dependencies: [chunk_store, gtest], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('chunkserver_protocol', executable('chunkserver_protocol_test',
    'random_protocol_test.cc', 'sim_cluster.cc', 'sim_server.cc',
    include_directories: root, dependencies: [chunk_store, gtest]),
  suite: 'unit', protocol: 'gtest')
