# Uploads to the archive's bucket, and reads from it.
chunkserver_archive_lib = static_library('appendfs_chunkserver_archive',
  'archived_chunk.cc',
  'cold_chunk_cache.cc',
  'cold_reader.cc',
  'object_format.cc',
  'object_reader.cc',
  'recall_fetcher.cc',
  'remote_file.cc',
  'transfer_runner.cc',
  include_directories: root,
  dependencies: [chunkserver_search, s3])
chunkserver_archive = declare_dependency(link_with: chunkserver_archive_lib,
  dependencies: [chunkserver_search, s3])
