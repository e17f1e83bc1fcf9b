# Removes files by age and by size.
master_expiry_sources = files(
  'expiry_clock.cc',
  'expiry_driver.cc',
  'expiry_job.cc',
  'expiry_scan.cc',
  'rule_change.cc')
