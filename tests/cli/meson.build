if is_variable('client')
  test('cli', executable('cli_test',
      'cluster/cluster_test.cc', 'empty_values_test.cc', 'support/reloading_identity_test.cc',
      'support/format_test.cc', 'admin/fsck_test.cc', 'files/grep_test.cc',
      'files/line_sorter_test.cc',
      'cluster/identities_test.cc', 'copy/local_target_test.cc', 'admin/lost_files_test.cc',
      'admin/masters_list_test.cc', 'support/parse_test.cc', 'support/paths_test.cc',
      'support/saved_clusters_test.cc', 'support/tables_test.cc', 'admin/trace_test.cc',
      'copy/trees_test.cc', 'admin/verbs_test.cc', 'copy/tree_transfer_test.cc',
      'support/globs_test.cc', 'files/formats_test.cc', 'console/file_excerpt_test.cc',
      'console/grep_stream_test.cc', 'console/line_snippet_test.cc',
      'console/leader_page_client_test.cc', 'admin/next_command_test.cc',
      include_directories: root, override_options: test_options,
      dependencies: [cli, master_chunks, gtest, gmock]),
    suite: 'unit', protocol: 'gtest')
  test('selection_model', executable('selection_model_test', 'files/selection_model_test.cc',
      'files/rotation_race_test.cc',
      include_directories: root, override_options: test_options,
      dependencies: [cli, memory_tables, gtest]),
    suite: 'unit', protocol: 'gtest', timeout: 120)
  test('event_feed', executable('event_feed_test', 'admin/event_feed_test.cc',
      include_directories: root, dependencies: [cli, master_server, with_engine, gtest], override_options: test_options),
    suite: 'unit', protocol: 'gtest')
endif
