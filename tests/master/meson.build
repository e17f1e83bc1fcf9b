test('namespace', executable('namespace_test',
    'state/attributes_test.cc', 'state/chunk_records_test.cc', 'state/directory_policy_test.cc',
    'state/model_test.cc', 'state/mutations_test.cc', 'state/nodes_test.cc', 'state/rename_test.cc',
    'state/retention_test.cc', 'state/tables_test.cc',
    'state/tree_walk_test.cc', 'state/trash_test.cc', 'state/quotas_test.cc', 'state/xattrs_test.cc',
    'state/retention_open_files_test.cc', 'state/sealed_paths_test.cc', 'state/final_files_test.cc',
    include_directories: root, dependencies: [memory_tables, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('backup', executable('backup_test', 'storage/backup_test.cc',
    include_directories: root, dependencies: [memory_tables, master_metadata, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
subdir('chunks')
subdir('raft')
test('compression', executable('compression_test', 'calls/compression_test.cc',
    include_directories: root, dependencies: [memory_tables, master_calls, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('meta_log', executable('meta_log_test',
    'storage/group_meta_log_test.cc', 'storage/wal_scan_test.cc', 'storage/preallocated_wal_file_test.cc', 'sessions/open_inodes_test.cc',
    'storage/rocksdb_log_test.cc', 'storage/rocksdb_test.cc', 'sessions/sessions_test.cc',
    include_directories: root, dependencies: [memory_tables, master_metadata, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('events', executable('events_test', 'monitoring/audit_log_test.cc', 'monitoring/event_history_test.cc', 'monitoring/event_log_test.cc',
    include_directories: root, dependencies: [master_server, gtest], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('pages', executable('pages_test', 'monitoring/pages_test.cc',
    include_directories: root, dependencies: [memory_tables, master_server, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('locks', executable('locks_test', 'sessions/lock_table_test.cc', 'sessions/locks_test.cc',
    include_directories: root, dependencies: [master_metadata, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('master_calls', executable('master_calls_test', 'calls/master_calls_test.cc', 'calls/peer_registry_test.cc',
    include_directories: root, dependencies: [memory_tables, master_calls, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('settings', executable('settings_test', 'jobs/settings_test.cc',
    include_directories: root, dependencies: [memory_tables, master_metadata, master_server, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('identities', executable('identities_test',
    'auth/tls_migration_test.cc', 'auth/guests_test.cc', 'auth/identities_test.cc', 'auth/invitations_test.cc', 'auth/keys_test.cc', 'auth/master_identities_test.cc',
    'auth/root_only_test.cc',
    include_directories: root, dependencies: [memory_tables, master_calls, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('call_gate', executable('call_gate_test', 'calls/call_authorizer_test.cc', 'calls/guest_limits_test.cc',
    include_directories: root, dependencies: [memory_tables, master_calls, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('trash', executable('trash_keeper_test', 'jobs/quota_counter_test.cc', 'jobs/retention_clock_test.cc',
    'jobs/trash_clock_test.cc', 'jobs/trash_job_test.cc',
    include_directories: root,
    dependencies: [memory_tables, master_server, master_metadata, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('master_services', executable('master_services_test',
    'services/admin_service_test.cc', 'services/backup_service_test.cc', 'calls/client_stream_test.cc',
    'services/fsck_service_test.cc', 'services/identities_service_test.cc', 'services/stream_watchdog_test.cc',
    include_directories: root, dependencies: [memory_tables, master_server, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('several_masters', executable('several_masters_test',
    'server/leader_transfer_policy_test.cc', 'server/leader_tracker_test.cc', 'monitoring/membership_event_reporter_test.cc',
    'monitoring/masters_health_test.cc', 'server/waiting_servers_test.cc', 'server/replicated_masters_test.cc', 'server/closed_cluster_test.cc',
    'server/closed_cluster_joining_test.cc',
    include_directories: root, dependencies: [master_server, with_engine, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest', priority: 1)
test('leadership', executable('leadership_test', 'server/leader_state_test.cc', 'base/revocable_test.cc',
    include_directories: root, dependencies: [master_server, memory_tables, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('expiry', executable('expiry_test', 'expiry/expiry_test.cc', 'expiry/expiry_model_test.cc',
    include_directories: root, dependencies: [memory_tables, master_server, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('archive', executable('archive_test', 'archive/archive_test.cc', '../common/s3/s3_test.cc',
    'archive/archive_data_test.cc', 'archive/archive_model_test.cc',
    include_directories: root, dependencies: [memory_tables, master_server, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
