test('archive_objects', executable('archive_objects_test', 'object_reader_test.cc',
    include_directories: root, dependencies: [chunkserver_engine, gtest], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
