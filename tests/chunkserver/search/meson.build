# A separate library, because the chunkserver and the client each have a class named File.
searched_replica = static_library('searched_replica', 'searched_replica.cc',
  include_directories: root, dependencies: chunkserver_engine)
# Searches on a chunkserver, together with the client code that joins their results.
test('file_search', executable('file_search_test', 'file_search_test.cc',
    include_directories: root, link_with: searched_replica, dependencies: [chunkserver_engine, search, gtest]),
  suite: 'unit', protocol: 'gtest')
