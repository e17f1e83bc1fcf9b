# Subcommands for the mounts of this host.
cli_mounts_sources = files(
  'local_mounts.cc',
  'mount_client.cc',
  'mount_report.cc',
  'mount_verbs.cc',
  'mounts.cc',
  'spool_verbs.cc')
