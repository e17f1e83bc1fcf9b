test('common', executable('common_test',
    'util/crc32c_test.cc', 'util/fair_queue_test.cc', 'file_lock_test.cc', 'os/file_system_test.cc', 'os/huge_page_pool_test.cc', 'interruption_test.cc',
    'lease/length_lease_table_test.cc', 'os/mount_table_test.cc', 'protocol_test.cc', 'util/lru_map_test.cc', 'os/systemd_test.cc', 'os/available_memory_test.cc', 'status_test.cc',
    'util/thread_executor_test.cc',
    'utf8_test.cc', 'lease/inode_lease_table_test.cc', 'lease/leases_test.cc',
    include_directories: root, dependencies: [common, rpc, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('common_rpc', executable('common_rpc_test', 'rpc/rpc_test.cc',
    include_directories: root, dependencies: [rpc, gtest], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('closed_rpc', executable('closed_rpc_test', 'rpc/closed_rpc_test.cc',
    include_directories: root, dependencies: [rpc, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('access', executable('access_test', 'security/access_test.cc',
    include_directories: root, dependencies: [security, gtest, gmock], override_options: unoptimized,
    link_whole: messages_lib,
    cpp_args: '-DAPPENDFS_SOURCES="' + meson.project_source_root() + '"'),
  suite: 'unit', protocol: 'gtest')
test('common_link', executable('common_link_test',
    'link/call_link_test.cc', 'link/connecting_test.cc', 'link/external_event_loop_test.cc', 'link/frame_test.cc', 'link/join_test.cc',
    'link/send_queue_test.cc', 'link/server_stream_test.cc', 'link/shared_port_test.cc', 'link/tls_link_test.cc',
    'link/handshake_queue_test.cc', 'link/tls_alerts_test.cc', 'link/tls_dates_test.cc', 'link/tls_version_test.cc',
    include_directories: root, dependencies: [links, rpc, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('common_http', executable('common_http_test', 'http/http_server_test.cc', 'http/loopback_server_test.cc',
    include_directories: root, dependencies: [http, httplib, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
# Parsers for user input: addresses, sizes and durations.
test('common_written', executable('common_written_test', 'util/address_test.cc', 'util/plural_test.cc', 'util/path_prefix_test.cc', 'util/units_test.cc',
    'escape_test.cc', 'os/trusted_directory_test.cc', 'util/time_parser_test.cc', 'util/batch_scope_test.cc',
    include_directories: root, dependencies: [common, gtest], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('common_program', executable('common_program_test', 'config/config_file_test.cc', 'config/program_test.cc',
    include_directories: root, dependencies: [program, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('common_security', executable('common_security_test',
    'security/credentials_test.cc', 'security/grant_test.cc', 'security/identity_file_test.cc', 'security/identity_test.cc',
    'security/join_token_test.cc', 'security/external_pki_test.cc', 'security/subject_test.cc',
    'security/tls_records_test.cc', 'security/tls_session_test.cc',
    include_directories: root, dependencies: [security, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
