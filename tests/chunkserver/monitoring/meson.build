test('chunkserver_pressure', executable('chunkserver_pressure_test', 'load_meter_test.cc',
    include_directories: root, dependencies: [chunkserver_process, gtest], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
