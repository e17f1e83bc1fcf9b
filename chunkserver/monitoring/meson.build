# Metrics, load and startup progress.
chunkserver_monitoring_sources = files(
  'startup_progress.cc',
  'load_meter.cc',
  'server_metrics.cc')
