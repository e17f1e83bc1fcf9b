# Metrics, load and startup progress.
chunkserver_monitoring_lib = static_library('appendfs_chunkserver_monitoring',
  'machine.cc',
  'startup_progress.cc',
  'load_meter.cc',
  'server_metrics.cc',
  include_directories: root,
  dependencies: [chunk_store, http],
  override_options: less_optimized)
chunkserver_monitoring = declare_dependency(link_with: chunkserver_monitoring_lib,
  dependencies: [chunk_store, http])
