# Compresses replicas at rest in the background.
chunkserver_compression_sources = files(
  'compression_throttle.cc',
  'compressor.cc',
  'replica_compressor.cc')
