test('library',
  executable('library_test', 'calls_test.cc', 'options_test.cc',
    include_directories: root, dependencies: [c_functions, gtest], override_options: test_options),
  suite: 'unit', protocol: 'gtest')
