# The leader lease, events, known masters and free disk space.
master_base_sources = files('disk_space_monitor.cc', 'problems.cc')
