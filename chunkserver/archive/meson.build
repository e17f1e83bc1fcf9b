# Uploads to the archive's bucket, and reads from it.
chunkserver_archive_sources = files(
  'archived_chunk.cc',
  'cold_chunk_cache.cc',
  'cold_reader.cc',
  'object_format.cc',
  'object_reader.cc',
  'recall_fetcher.cc',
  'remote_file.cc',
  'transfer_runner.cc')
