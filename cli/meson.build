# The layers, from the lowest to the highest (tests/include_rule has the order).
subdir('support')

# Subcommands for the mounts of this host.
cli_mounts_sources = files(
  'mounts/local_mounts.cc',
  'mounts/mount_client.cc',
  'mounts/mount_report.cc',
  'mounts/mount_verbs.cc',
  'mounts/umount_verb.cc',
  'mounts/undelivered.cc',
  'mounts/mounts.cc',
  'mounts/spool_verbs.cc')

# Copies files and trees to and from the cluster.
cli_copy_sources = files(
  'copy/copy_pool.cc',
  'copy/local_acl.cc',
  'copy/local_target.cc',
  'copy/signal_cleanup.cc',
  'copy/transfer.cc',
  'copy/transfer_verbs.cc',
  'copy/tree.cc',
  'copy/tree_transfer.cc')

# Subcommands for quotas, retention, rotation, expiry, compression and the trash.
cli_policy_sources = files(
  'policy/compress_verb.cc',
  'policy/expire_verb.cc',
  'policy/quota_verbs.cc',
  'policy/retention_verbs.cc',
  'policy/rotate_verb.cc',
  'policy/trash_access.cc',
  'policy/trash_verbs.cc')

# Subcommands that list, read, search and append to files.
cli_files_sources = files(
  'files/append_verb.cc',
  'files/append_target.cc',
  'files/cat_filter.cc',
  'files/compressed_copies.cc',
  'files/cursor_file.cc',
  'files/omitted_files.cc',
  'files/plan_files.cc',
  'files/since_filter.cc',
  'files/cursor_saver.cc',
  'files/entry_printer.cc',
  'files/entry_reader.cc',
  'files/file_selector.cc',
  'files/follow_setup.cc',
  'files/gap_warnings.cc',
  'files/grep.cc',
  'files/grep_verb.cc',
  'files/journal_export.cc',
  'files/journal_verb.cc',
  'files/line_printer.cc',
  'files/list_verbs.cc',
  'files/listing.cc',
  'files/log_reader.cc',
  'files/log_search.cc',
  'files/log_text.cc',
  'files/match_follower.cc',
  'files/line_sorter.cc',
  'files/undelivered_hosts.cc',
  'files/merge_by_time.cc',
  'files/merge_input.cc',
  'files/name_verbs.cc',
  'files/print_verbs.cc',
  'files/status_format.cc',
  'files/tail_files.cc',
  'files/tail_start.cc',
  'files/tail_verb.cc',
  'files/time_options.cc',
  'files/usage_verb.cc')

# `appendfs admin`, `appendfs join` and saved clusters.
cli_admin_sources = files(
  'admin/activity_report.cc',
  'admin/archive_verbs.cc',
  'admin/archive_verify_verbs.cc',
  'admin/authority_verb.cc',
  'admin/backup_verbs.cc',
  'admin/chunk_rescue.cc',
  'admin/close_verb.cc',
  'admin/cluster_name_verbs.cc',
  'admin/cluster_names.cc',
  'admin/disk_json.cc',
  'admin/event_feed.cc',
  'admin/event_verbs.cc',
  'admin/exports.cc',
  'admin/file_verbs.cc',
  'admin/fsck_report.cc',
  'admin/fsck_verbs.cc',
  'admin/host_setup.cc',
  'admin/identity_verbs.cc',
  'admin/invite_verbs.cc',
  'admin/join_verb.cc',
  'admin/lost_files.cc',
  'admin/master_verbs.cc',
  'admin/masters_list.cc',
  'admin/next_command.cc',
  'admin/placement_verbs.cc',
  'admin/pressure_verbs.cc',
  'admin/quarantine_verb.cc',
  'admin/repeated_join.cc',
  'admin/rescue.cc',
  'admin/restored_verb.cc',
  'admin/scrub_verbs.cc',
  'admin/server_verbs.cc',
  'admin/session_verbs.cc',
  'admin/setting_verbs.cc',
  'admin/status_verbs.cc',
  'admin/trace_report.cc',
  'admin/trace_verbs.cc',
  'admin/verbs.cc')

subdir('console')

# `appendfs cluster`: trial clusters on one machine.
cli_cluster_sources = files(
  'cluster/cluster.cc',
  'cluster/cluster_verbs.cc',
  'cluster/directory_check.cc',
  'cluster/identities.cc',
  'cluster/layout.cc',
  'cluster/plan.cc',
  'cluster/ports.cc',
  'cluster/process.cc',
  'cluster/programs.cc')

# The subcommands share two libraries, because CLI11 and the JSON library add about ten seconds to
# each unit.
cli_admin_lib = static_library('appendfs_cli_admin',
  cli_mounts_sources, cli_policy_sources, cli_admin_sources, cli_console_sources,
  cli_cluster_sources, console_assets,
  dependencies: [cli_support, web])
cli_files_lib = static_library('appendfs_cli_files', cli_copy_sources, cli_files_sources,
  'cli_main.cc',
  dependencies: cli_support)
cli = declare_dependency(link_with: [cli_files_lib, cli_admin_lib],
  dependencies: [cli_support, web])

appendfs = executable('appendfs', 'main.cc', dependencies: cli, install: true, install_tag: 'cluster')
programs += appendfs
