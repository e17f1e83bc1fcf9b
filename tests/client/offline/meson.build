test('client_offline',
  executable('client_offline_test',
    'known_names_test.cc', 'offline_format_test.cc', 'offline_model_test.cc',
    'path_resolver_test.cc',
    include_directories: root, dependencies: [client, sim_file_system, gtest],
    override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
