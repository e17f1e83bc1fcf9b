# The layers, from the lowest to the highest (tests/include_rule has the order).

# The leader lease, events, known masters and free disk space.
master_base_sources = files(
  'base/disk_space_monitor.cc',
  'base/problems.cc')

# Key-value interfaces, keys and records.
master_tables_sources = files(
  'tables/layout.cc',
  'tables/overlay.cc',
  'tables/records.cc',
  'tables/table_names.cc')

# The metadata state machine, without threads or I/O.
master_state_sources = files(
  'state/accepted_batches.cc',
  'state/archive_rules.cc',
  'state/chunk_objects.cc',
  'state/chunk_pages.cc',
  'state/compression_rules.cc',
  'state/directory_policy.cc',
  'state/expiry_rules.cc',
  'state/export_table.cc',
  'state/host_directories.cc',
  'state/format.cc',
  'state/grant_key_table.cc',
  'state/identity_table.cc',
  'state/incarnations.cc',
  'state/late_ranges.cc',
  'state/log_index.cc',
  'state/log_listing.cc',
  'state/search_plan.cc',
  'state/search_summaries.cc',
  'state/sift_planner.cc',
  'state/summary_reader.cc',
  'state/lost_names.cc',
  'state/name_search.cc',
  'state/names.cc',
  'state/ops/archive_operations.cc',
  'state/ops/attributes.cc',
  'state/ops/authority_operations.cc',
  'state/ops/chunks.cc',
  'state/ops/cluster_operations.cc',
  'state/ops/compression_operations.cc',
  'state/dormant_entries.cc',
  'state/ops/dedup_operations.cc',
  'state/ops/digest_operations.cc',
  'state/ops/directories.cc',
  'state/ops/directory_rules.cc',
  'state/ops/disk_operations.cc',
  'state/ops/expiry_operations.cc',
  'state/ops/export_operations.cc',
  'state/ops/identity_operations.cc',
  'state/ops/retirement_operations.cc',
  'state/ops/key_operations.cc',
  'state/ops/merging.cc',
  'state/ops/mutations.cc',
  'state/ops/namespace_state_machine.cc',
  'state/ops/nodes.cc',
  'state/ops/quarantine_records.cc',
  'state/ops/quota_operations.cc',
  'state/ops/removal.cc',
  'state/ops/rename.cc',
  'state/ops/retention_operations.cc',
  'state/ops/rotation_operations.cc',
  'state/ops/trash_operations.cc',
  'state/ops/trash_table.cc',
  'state/ops/xattrs.cc',
  'state/paths.cc',
  'state/pattern_retention.cc',
  'state/quota_left.cc',
  'state/quota_list.cc',
  'state/quotas.cc',
  'state/reads.cc',
  'state/retention.cc',
  'state/retention_list.cc',
  'state/root_only.cc',
  'state/rotation_rules.cc',
  'state/rule_patterns.cc',
  'state/rule_walk.cc',
  'state/sealed_paths.cc',
  'state/spool_records.cc',
  'state/tree_walk.cc')

subdir('storage')

# Client sessions, open inodes and file locks.
master_sessions_sources = files(
  'sessions/client_list.cc',
  'sessions/locks.cc',
  'sessions/open_inodes.cc',
  'sessions/sessions.cc',
  'sessions/spool_table.cc')

master_metadata_lib = static_library('appendfs_master_metadata',
  master_base_sources, master_tables_sources, master_state_sources, master_storage_sources,
  master_sessions_sources,
  dependencies: [security, rocksdb_env])
master_metadata = declare_dependency(link_with: master_metadata_lib,
  dependencies: [security, rocksdb_env])

subdir('chunks')
subdir('raft')

# The CA, join tokens, key rotation and guests.
master_auth_sources = files(
  'auth/ca_bootstrap.cc',
  'auth/ca_rotation.cc',
  'auth/enrollment.cc',
  'auth/exports.cc',
  'auth/grant_key_rotator.cc',
  'auth/guests.cc',
  'auth/host_retirer.cc',
  'auth/refused_hosts.cc',
  'auth/identities.cc',
  'auth/identity_binder.cc',
  'auth/identity_index.cc',
  'auth/identity_lists.cc',
  'auth/identity_log.cc',
  'auth/invitations.cc',
  'auth/host_state.cc',
  'auth/key_rotator.cc',
  'auth/local_identity.cc',
  'auth/signing.cc',
  'auth/tls_migration.cc')

# Background jobs of the leader, and runtime settings.
master_jobs_sources = files(
  'jobs/catalogue.cc',
  'jobs/cluster_version.cc',
  'jobs/dedup_trimmer.cc',
  'jobs/job_runner.cc',
  'jobs/policy_feed.cc',
  'jobs/quota_counter.cc',
  'jobs/quota_usage.cc',
  'jobs/quota_trash_scan.cc',
  'jobs/retention_clock.cc',
  'jobs/rule_scheduler.cc',
  'jobs/settings.cc',
  'jobs/trash.cc',
  'jobs/trash_clock.cc')

# Removes files by age and by size.
master_expiry_sources = files(
  'expiry/arrival_log.cc',
  'expiry/arrival_trial.cc',
  'expiry/current_log.cc',
  'expiry/expiry_clock.cc',
  'expiry/expiry_monitor.cc',
  'expiry/expiry_job.cc',
  'expiry/expiry_scan.cc',
  'expiry/rotated_by_age.cc',
  'expiry/rule_change.cc',
  'expiry/rule_scan.cc')

# Continues logs in new files, by time and by size.
master_rotation_sources = files(
  'rotation/rotate_file.cc',
  'rotation/rotation_driver.cc',
  'rotation/rotation_job.cc',
  'rotation/rotation_scan.cc')

# The metadata and the file data in an S3-compatible bucket.
master_archive_sources = files(
  'archive/archive_cluster.cc',
  'archive/archive_keys.cc',
  'archive/archive_monitor.cc',
  'archive/archive_restore.cc',
  'archive/archive_round.cc',
  'archive/archive_scan.cc',
  'archive/archiver.cc',
  'archive/bucket_check.cc',
  'archive/catalogue_codec.cc',
  'archive/catalogue_round.cc',
  'archive/damage.cc',
  'archive/extraction.cc',
  'archive/grpc_transfers.cc',
  'archive/leader_cluster.cc',
  'archive/lifecycle_monitor.cc',
  'archive/maintenance_driver.cc',
  'archive/name_list.cc',
  'archive/object_comparison.cc',
  'archive/object_signer.cc',
  'archive/prefix_owner.cc',
  'archive/restore_report.cc',
  'archive/rule_requests.cc',
  'archive/server_loss.cc',
  'archive/settled_files.cc',
  'archive/sweep_job.cc',
  'archive/tier_policy.cc',
  'archive/tiering_job.cc',
  'archive/traffic_meter.cc',
  'archive/upload_job.cc',
  'archive/verify_driver.cc',
  'archive/verify_job.cc')

# The busiest logs and hosts.
master_activity_sources = files(
  'activity/activity_monitor.cc',
  'activity/activity_window.cc',
  'activity/log_path_finder.cc')

# The requests of clients, and the filters for guests.
master_calls_sources = files(
  'calls/call_authorizer.cc',
  'calls/client_stream.cc',
  'calls/client_streams.cc',
  'calls/compression_advice.cc',
  'calls/guest_redaction.cc',
  'calls/guest_request_filter.cc',
  'calls/read_as.cc',
  'calls/master_calls.cc',
  'calls/master_reads.cc',
  'calls/undelivered_hosts.cc',
  'calls/name_audit.cc',
  'calls/path_claims.cc',
  'calls/peer_registry.cc')

master_calls_lib = static_library('appendfs_master_calls',
  master_auth_sources, master_activity_sources, master_calls_sources,
  dependencies: master_chunks)
master_calls = declare_dependency(link_with: master_calls_lib, dependencies: master_chunks)

subdir('monitoring')

# The gRPC services.
master_services_sources = files(
  'services/admin_service.cc',
  'services/archive_access_service.cc',
  'services/archive_service.cc',
  'services/backup_sender.cc',
  'services/backup_service.cc',
  'services/compression_service.cc',
  'services/console_service.cc',
  'services/events_service.cc',
  'services/expiry_service.cc',
  'services/fleet_service.cc',
  'services/fsck_service.cc',
  'services/identities_service.cc',
  'services/lock_service.cc',
  'services/masters_client.cc',
  'services/masters_service.cc',
  'services/pressure_service.cc',
  'services/quota_service.cc',
  'services/registry_service.cc',
  'services/retention_service.cc',
  'services/rotation_service.cc',
  'services/sessions_service.cc',
  'services/settings_service.cc',
  'services/trash_service.cc')

subdir('server')
