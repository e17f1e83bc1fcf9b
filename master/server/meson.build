master_jobs_lib = static_library('appendfs_master_jobs',
  master_jobs_sources, master_rotation_sources, master_expiry_sources, 'leader_jobs.cc',
  dependencies: [master_chunks, program])

master_archive_lib = static_library('appendfs_master_archive', master_archive_sources,
  dependencies: [master_calls, s3, zstd, json, program])

master_services_lib = static_library('appendfs_master_services',
  master_monitoring_sources, master_services_sources, page_assets,
  dependencies: [master_calls, master_raft, s3, web, json, program])

# A whole master without main(), so that tests can start one.
master_server_lib = static_library('appendfs_master_server',
  'command_line.cc',
  'master_main.cc',
  'offline.cc',
  'enroll.cc',
  'identity_updater.cc',
  'leader_transfer_policy.cc',
  'leader_poller.cc',
  'leader_tracker.cc',
  'leader_state.cc',
  'local_configuration.cc',
  'master_link_table.cc',
  'master_port.cc',
  'master_process.cc',
  'role_manager.cc',
  'replicated_master.cc',
  'waiting_servers.cc',
  'standalone_master.cc',
  include_directories: root,
  dependencies: [master_calls, master_raft, s3, web, zstd, json, program, server_files])
master_server = declare_dependency(
  link_with: [master_server_lib, master_services_lib, master_archive_lib, master_jobs_lib],
  dependencies: [master_calls, master_raft, s3, web, zstd, json, program, server_files])

master_program = executable('appendfs-master', 'main.cc',
  include_directories: root,
  # Finds the Raft library relative to the program, because `./dev deb` installs from a copy.
  build_rpath: '$ORIGIN/../raft',
  install_rpath: '$ORIGIN/../lib/appendfs',
  dependencies: master_server,
  install: true, install_tag: 'cluster',
  install_dir: get_option('sbindir'))
programs += master_program
