fuzz_targets = files(
  'backup_fuzz.cc',
  'config_fuzz.cc',
  'fake_file_system.cc',
  'fuzz_target.cc',
  'join_token_fuzz.cc',
  'journal_fuzz.cc',
  'link_frame_fuzz.cc',
  'seek_table_fuzz.cc',
  'sidecar_fuzz.cc',
  'spool_fuzz.cc',
  'word_table_fuzz.cc',
  'bucket_fuzz.cc')

if get_option('tests')
  # Runs every target on its seeds, so that a target cannot break unnoticed between fuzzing runs.
  test('fuzz_targets', executable('fuzz_targets_test', fuzz_targets, 'fuzz_targets_test.cc',
      include_directories: root,
      dependencies: [chunk_store, chunkserver_engine, client, master_metadata, memory_tables, program, s3, gtest],
      override_options: test_options),
    suite: 'unit', protocol: 'gtest')
endif
subdir('libfuzzer')
