# RocksDB's file system. It is a separate library so that tests/power_loss can replace it.
rocksdb_env_lib = static_library('appendfs_rocksdb_env',
  'rocksdb_env.cc',
  include_directories: root,
  dependencies: rocksdb)
rocksdb_env = declare_dependency(link_with: rocksdb_env_lib, dependencies: rocksdb)

# RocksDB, its write-ahead log, group commit and backups.
master_storage_sources = files(
  'backup_file.cc',
  'check_tables.cc',
  'data_directory.cc',
  'group_meta_log.cc',
  'wal_scan.cc',
  'preallocated_wal_file.cc',
  'wal_marker.cc',
  'restore.cc',
  'rocksdb_database.cc',
  'rocksdb_logger.cc',
  'rocksdb_logs.cc',
  'rocksdb_status.cc',
  'rocksdb_tables.cc')
