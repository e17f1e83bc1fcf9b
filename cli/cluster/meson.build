# `appendfs cluster`: trial clusters on one machine.
cli_cluster_sources = files(
  'cluster.cc',
  'cluster_verbs.cc',
  'directory_check.cc',
  'identities.cc',
  'layout.cc',
  'plan.cc',
  'ports.cc',
  'process.cc',
  'programs.cc')
