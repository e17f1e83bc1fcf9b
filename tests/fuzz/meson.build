fuzz_targets = files(
  'backup_fuzz.cc',
  'config_fuzz.cc',
  'fake_file_system.cc',
  'fuzz_target.cc',
  'join_token_fuzz.cc',
  'journal_fuzz.cc',
  'link_frame_fuzz.cc',
  'search_fuzz.cc',
  'seek_table_fuzz.cc',
  'sidecar_fuzz.cc',
  'spool_fuzz.cc',
  'word_table_fuzz.cc',
  'bucket_fuzz.cc')
# Compiled apart from the others, because the client and the servers each have a class named File.
client_fuzz_targets = files('search_plan_fuzz.cc')

if get_option('tests')
  client_targets_lib = static_library('client_fuzz_targets', client_fuzz_targets,
    include_directories: root, dependencies: [memory_tables, search], override_options: test_options)
  # Runs every target on its seeds, so that a target cannot break unnoticed between fuzzing runs.
  test('fuzz_targets', executable('fuzz_targets_test', fuzz_targets, 'fuzz_targets_test.cc',
      '../chunkserver/engine/fake_chunk_store.cc', '../chunkserver/search/searched_replica.cc',
      include_directories: root, link_with: client_targets_lib,
      dependencies: [chunk_store, chunkserver_engine, client, master_metadata, memory_tables, program, s3,
        search, gtest],
      override_options: test_options),
    suite: 'unit', protocol: 'gtest')
endif
subdir('libfuzzer')
