# Removes files by age and by size.
master_expiry_lib = static_library('appendfs_master_expiry',
  'expiry_clock.cc',
  'expiry_driver.cc',
  'expiry_job.cc',
  'expiry_scan.cc',
  'rule_change.cc',
  include_directories: root,
  dependencies: [master_sessions, master_state],
  override_options: less_optimized)
master_expiry = declare_dependency(link_with: master_expiry_lib,
  dependencies: [master_sessions, master_state])
