# Compresses replicas at rest in the background.
chunkserver_compression_lib = static_library('appendfs_chunkserver_compression',
  'compression_throttle.cc',
  'compressor.cc',
  'replica_compressor.cc',
  'compression_backlog.cc',
  include_directories: root,
  dependencies: chunkserver_search)
chunkserver_compression = declare_dependency(link_with: chunkserver_compression_lib,
  dependencies: chunkserver_search)
