# Copies files and trees to and from the cluster.
cli_copy_sources = files(
  'copy_pool.cc',
  'local_target.cc',
  'transfer.cc',
  'transfer_verbs.cc',
  'tree.cc',
  'tree_transfer.cc',
  'signal_cleanup.cc')
