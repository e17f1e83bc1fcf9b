# Opens files for appending while the cluster is unreachable (the mount option `offline`).
client_offline_sources = files(
  'connect_offline.cc',
  'known_names.cc',
  'offline_client.cc',
  'offline_file.cc',
  'offline_format.cc',
  'offline_namespace.cc',
  'outage_detector.cc',
  'path_resolver.cc',
  'pending_paths.cc',
  'reconciler.cc',
  'path_journal.cc')
