# Uploads to the archive's bucket, and reads from it.
chunkserver_archive_sources = files(
  'archived_chunk.cc',
  'cold_reader.cc',
  'object_format.cc',
  'object_reader.cc',
  'transfer_runner.cc')
