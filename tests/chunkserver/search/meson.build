test('word_table', executable('word_table_test', 'word_table_test.cc',
    include_directories: root, dependencies: [chunkserver_engine, line_search, gtest]),
  suite: 'unit', protocol: 'gtest')
# A separate library, because the chunkserver and the client each have a class named File.
searched_replica = static_library('searched_replica', 'searched_replica.cc',
  include_directories: root, dependencies: chunkserver_engine)
# Searches on a chunkserver, together with the client code that joins their results.
test('file_search', executable('file_search_test', 'file_search_test.cc',
    include_directories: root, link_with: searched_replica, dependencies: [chunkserver_engine, search, gtest]),
  suite: 'unit', protocol: 'gtest')
test('line_searcher', executable('line_searcher_test', 'line_searcher_test.cc', '../engine/fake_chunk_store.cc',
    include_directories: root, dependencies: [chunkserver_engine, gtest], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
