# Background jobs of the leader, and runtime settings.
master_jobs_lib = static_library('appendfs_master_jobs',
  'catalogue.cc',
  'dedup_trimmer.cc',
  'quota_counter.cc',
  'retention_clock.cc',
  'settings.cc',
  'trash.cc',
  'trash_clock.cc',
  include_directories: root,
  dependencies: master_state,
  override_options: less_optimized)
master_jobs = declare_dependency(link_with: master_jobs_lib, dependencies: master_state)
