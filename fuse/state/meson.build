# The options and the shared state of one mount.
fuse_state_sources = files(
  'mount_state.cc',
  'options.cc',
  'spool_logger.cc',
  'inherited_descriptors.cc')
