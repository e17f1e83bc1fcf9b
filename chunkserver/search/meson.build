# Searches replicas for matching lines.
chunkserver_search_sources = files(
  'line_searcher.cc',
  'replica_search.cc',
  'word_table.cc')
