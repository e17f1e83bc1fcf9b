# The layers, from the lowest to the highest (tests/include_rule has the order).
subdir('base')
subdir('tables')
subdir('state')
subdir('storage')
subdir('sessions')
master_metadata_lib = static_library('appendfs_master_metadata',
  master_base_sources, master_tables_sources, master_state_sources, master_storage_sources,
  master_sessions_sources,
  dependencies: [security, rocksdb_env])
master_metadata = declare_dependency(link_with: master_metadata_lib,
  dependencies: [security, rocksdb_env])

subdir('chunks')
subdir('raft')
subdir('auth')
subdir('jobs')
subdir('expiry')
subdir('archive')
subdir('calls')
master_calls_lib = static_library('appendfs_master_calls',
  master_auth_sources, master_calls_sources,
  dependencies: master_chunks)
master_calls = declare_dependency(link_with: master_calls_lib, dependencies: master_chunks)

subdir('monitoring')
subdir('services')
subdir('server')
