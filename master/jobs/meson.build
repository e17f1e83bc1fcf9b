# Background jobs of the leader, and runtime settings.
master_jobs_sources = files(
  'catalogue.cc',
  'dedup_trimmer.cc',
  'quota_counter.cc',
  'retention_clock.cc',
  'settings.cc',
  'trash.cc',
  'trash_clock.cc')
