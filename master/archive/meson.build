# Backups of the metadata in an S3-compatible bucket.
master_archive_lib = static_library('appendfs_master_archive',
  'archive_keys.cc',
  'archive_restore.cc',
  'archiver.cc',
  'bucket_check.cc',
  'catalogue_codec.cc',
  'catalogue_round.cc',
  'prefix_owner.cc',
  include_directories: root,
  dependencies: [master_storage, master_state, s3, zstd])
master_archive = declare_dependency(link_with: master_archive_lib,
  dependencies: [master_storage, master_state, s3])
