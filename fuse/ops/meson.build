# The FUSE callbacks.
fuse_ops_sources = files(
  'operations_attributes.cc',
  'operations_counted.cc',
  'operations_data.cc',
  'operations_directories.cc',
  'operations_files.cc',
  'operations_locks.cc',
  'operations_names.cc',
  'operations_system.cc',
  'operations_xattrs.cc',
  'reply.cc')
