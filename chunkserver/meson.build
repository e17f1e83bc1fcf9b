# One library for each layer, from the lowest to the highest (tests/include_rule has the order).
subdir('core')
subdir('store')
subdir('engine')
subdir('search')
subdir('compression')
subdir('archive')
subdir('rpc')
subdir('monitoring')

# A whole chunkserver without main(), so that tests can start one.
chunkserver_process_lib = static_library('appendfs_chunkserver_process',
  'chunkserver_process.cc',
  'startup_reporter.cc',
  include_directories: root,
  dependencies: [chunkserver_rpc, chunkserver_monitoring, chunkserver_compression, program,
    server_files],
  override_options: less_optimized)
chunkserver_process = declare_dependency(link_with: chunkserver_process_lib,
  dependencies: [chunkserver_rpc, chunkserver_monitoring, chunkserver_compression, program,
    server_files])

chunkserver_program = executable('appendfs-chunkserver', 'main.cc', 'check_program.cc',
  include_directories: root,
  dependencies: [chunkserver_process, glog],
  install: true, install_dir: get_option('sbindir'),
  override_options: less_optimized)
programs += chunkserver_program
