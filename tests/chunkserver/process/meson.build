test('chunkserver_process', executable('chunkserver_process_test',
    'closing_test.cc', 'fake_master.cc', 'guests_test.cc',
    include_directories: root, dependencies: [chunkserver_process, client, gtest, gmock], override_options: test_options),
  suite: 'unit', protocol: 'gtest', timeout: 120)
