# The metadata cache, paths and file locks.
client_meta_sources = files(
  'file_status.cc',
  'length_prefetcher.cc',
  'master_locks.cc',
  'meta_cache.cc',
  'path.cc')
