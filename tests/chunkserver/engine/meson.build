test('chunkserver_engine', executable('chunkserver_engine_test',
    'append_trace_test.cc', 'replica_reconciler_test.cc', 'command_handler_test.cc',
    'disk_readers_test.cc', 'engine_test.cc', 'event_queue_test.cc', 'fake_chunk_store.cc',
    'heartbeat_test.cc', 'leader_client_test.cc', 'link_authorizer_test.cc', 'membership_test.cc',
    'open_test.cc', 'chunk_reader_test.cc', 'position_saver_test.cc', 'pipeline_test.cc',
    'cluster_clock_test.cc',
    '../archive/object_reader_test.cc', '../rpc/append_timer_test.cc', '../rpc/call_stream_test.cc',
    '../rpc/command_stream_test.cc', '../rpc/guest_links_test.cc', '../rpc/replicate_queue_test.cc',
    '../search/search_turns_test.cc',
    '../monitoring/load_meter_test.cc',
    include_directories: root, override_options: test_options,
    dependencies: [chunkserver_engine, chunkserver_process, gtest, gmock]),
  suite: 'unit', protocol: 'gtest')
# In a program of its own: another class is called TestCluster there.
test('chunkserver_identity', executable('chunkserver_identity_test',
    'identity_store_test.cc', 'identity_manager_test.cc',
    include_directories: root, dependencies: [chunkserver_engine, gtest], override_options: test_options),
  suite: 'unit', protocol: 'gtest')
