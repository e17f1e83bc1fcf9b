test('chunkserver_rpc', executable('chunkserver_rpc_test',
    'append_timer_test.cc', 'call_stream_test.cc', 'command_stream_test.cc', 'guest_links_test.cc',
    'replicate_queue_test.cc', '../engine/fake_chunk_store.cc',
    include_directories: root, dependencies: [chunkserver_engine, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
