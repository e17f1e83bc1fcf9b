# The layers, from the lowest to the highest (tests/include_rule has the order).
subdir('core')
subdir('store')
chunk_store_lib = static_library('appendfs_chunk_store',
  chunkserver_core_sources, chunk_store_sources,
  dependencies: [common, glog, zstd])
chunk_store = declare_dependency(link_with: chunk_store_lib, dependencies: [common, glog, zstd])

subdir('engine')
subdir('search')
subdir('compression')
subdir('archive')
subdir('rpc')
chunkserver_engine_lib = static_library('appendfs_chunkserver_engine',
  chunkserver_engine_sources, chunkserver_search_sources, chunkserver_compression_sources,
  chunkserver_archive_sources, chunkserver_rpc_sources,
  dependencies: [chunk_store, line_search, s3, links, rpc])
chunkserver_engine = declare_dependency(link_with: chunkserver_engine_lib,
  dependencies: [chunk_store, line_search, s3, links, rpc])

subdir('monitoring')

# A whole chunkserver without main(), so that tests can start one.
chunkserver_process_lib = static_library('appendfs_chunkserver_process',
  chunkserver_monitoring_sources,
  'chunkserver_main.cc',
  'chunkserver_process.cc',
  include_directories: root,
  dependencies: [chunkserver_engine, http, program, server_files])
chunkserver_process = declare_dependency(link_with: chunkserver_process_lib,
  dependencies: [chunkserver_engine, http, program, server_files])

chunkserver_program = executable('appendfs-chunkserver', 'main.cc',
  include_directories: root,
  dependencies: [chunkserver_process, glog],
  install: true, install_tag: 'cluster', install_dir: get_option('sbindir'))
programs += chunkserver_program
