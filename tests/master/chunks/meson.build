test('master_chunks', executable('master_chunks_test',
    'balancer_test.cc', 'command_sender_test.cc', 'digest_planner_test.cc', 'digest_verdict_test.cc', 'fleet_random_test.cc', 'placement_test.cc', 'recovery_keep_test.cc', 'recovery_random_test.cc', 'recovery_test.cc',
    'repair_copies_test.cc', 'repair_planner_test.cc', 'tables_test.cc',
    'copyset_placement_test.cc', 'copyset_planner_test.cc', 'sealed_chunk_map_test.cc',
    include_directories: root, dependencies: [master_chunks, gtest, gmock]),
  suite: 'unit', protocol: 'gtest')
test('master_chunk_manager', executable('master_chunk_manager_test',
    'fake_fleet.cc', 'manager_disks_test.cc', 'manager_fleet_test.cc', 'manager_digests_test.cc', 'manager_keep_test.cc', 'manager_health_test.cc', 'manager_events_test.cc', 'manager_presence_test.cc',
    'manager_recovery_test.cc', 'manager_repair_test.cc', 'manager_restored_test.cc',
    'manager_seal_test.cc',
    'manager_stop_test.cc', 'manager_tail_test.cc', 'manager_takeover_test.cc',
    'manager_quarantine_test.cc', 'manager_rollback_test.cc', 'manager_slow_server_test.cc',
    'manager_copysets_test.cc', 'manager_large_status_test.cc',
    include_directories: root, dependencies: [master_chunks, master_metadata, memory_tables, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('master_server_client', executable('server_client_test', 'server_client_test.cc',
    include_directories: root, dependencies: [master_calls, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('master_merging', executable('master_merging_test',
    'fake_fleet.cc', 'manager_merging_test.cc', 'merge_planner_test.cc', 'merge_records_test.cc', 'merge_runs_test.cc',
    'manager_queue_test.cc', '../state/chunk_pages_test.cc',
    include_directories: root, dependencies: [master_chunks, memory_tables, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
