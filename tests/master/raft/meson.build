test('consensus', executable('consensus_test',
    'consensus_core_log_test.cc', 'consensus_core_test.cc', 'raw_raft_node_test.cc',
    'signals_test.cc', 'election_test.cc', 'raft_guards_test.cc', 'rollback_test.cc',
    'raft_member_test.cc', 'tables_checksum_test.cc',
    'consensus_log_test.cc', 'member_tables_test.cc', 'forced_standalone_test.cc',
    'write_behind_tables_test.cc',
    include_directories: root, override_options: test_options,
    dependencies: [master_raft, program, with_engine, memory_tables, gtest, gmock]),
  suite: 'unit', protocol: 'gtest', priority: 1, timeout: 90)
