# Types and errors that all layers of the client library share.
client_base_sources = files(
  'append_errors.cc',
  'local_host.cc')

# The layers, from the lowest to the highest (tests/include_rule has the order).
subdir('restart')

# Connections to masters and chunkservers, the session and the identity.
client_rpc_sources = files(
  'rpc/chunk_client.cc',
  'rpc/client_identity.cc',
  'rpc/leader_connection.cc',
  'rpc/length_request_batcher.cc',
  'rpc/load_credentials.cc',
  'rpc/lock_client.cc',
  'rpc/master_client.cc',
  'rpc/mutation_ids.cc',
  'rpc/retry_error_selector.cc',
  'rpc/session.cc',
  'rpc/tail_length_cache.cc',
  'rpc/unreachable_servers.cc')

# Stores records on the local disk while the cluster is unreachable.
client_spool_sources = files(
  'spool/client_spool.cc',
  'spool/dead_letter_files.cc',
  'spool/delivery_verifier.cc',
  'spool/drop_reports.cc',
  'spool/journal.cc',
  'spool/journal_format.cc',
  'spool/spool.cc',
  'spool/spool_budget.cc',
  'spool/spool_core.cc',
  'spool/spool_diagnosis.cc',
  'spool/spool_directory.cc',
  'spool/spool_file_system.cc',
  'spool/spool_identity.cc',
  'spool/spool_masters.cc',
  'spool/spool_reader.cc',
  'spool/spool_session.cc',
  'spool/spool_side_files.cc',
  'spool/spool_totals.cc',
  'spool/spooled_paths.cc',
  'spool/unfinished_lines.cc')

# The write path: batches, retries and coalescing.
client_append_sources = files(
  'append/append_batches.cc',
  'append/append_coalescer.cc',
  'append/append_completion.cc',
  'append/append_stream.cc',
  'append/appender.cc',
  'append/appender_core.cc',
  'append/stamper.cc',
  'append/spool_waiters.cc')

# The read path: replica choice, hedged reads, read-ahead and the block cache.
client_read_sources = files(
  'read/block_cache.cc',
  'read/chunk_list.cc',
  'read/reader.cc',
  'read/record_reader.cc',
  'read/replica_order.cc',
  'read/replica_reader.cc',
  'read/time_index_reader.cc',
  'read/time_range.cc',
  'read/time_search.cc',
  'read/timed_line_reader.cc')

# The metadata cache, paths and file locks.
client_meta_sources = files(
  'meta/file_status.cc',
  'meta/invalidation_watcher.cc',
  'meta/length_prefetcher.cc',
  'meta/master_locks.cc',
  'meta/meta_cache.cc',
  'meta/path.cc')

# Implements the interfaces of client/appendfs.h.
client_impl_sources = files(
  'impl/client_components.cc',
  'impl/client_impl.cc',
  'impl/cluster_locator.cc',
  'impl/file_impl.cc',
  'impl/open_files.cc',
  'impl/start_client.cc')

# Opens files for appending while the cluster is unreachable (the mount option `offline`).
client_offline_sources = files(
  'offline/connect_offline.cc',
  'offline/known_names.cc',
  'offline/offline_client.cc',
  'offline/offline_file.cc',
  'offline/offline_format.cc',
  'offline/offline_namespace.cc',
  'offline/outage_detector.cc',
  'offline/path_journal.cc',
  'offline/path_mover.cc',
  'offline/path_resolver.cc',
  'offline/root_move.cc',
  'offline/pending_paths.cc',
  'offline/reconciler.cc')

# Selects logs by path or pattern, and follows them across rotations.
client_follow_sources = files(
  'follow/follow_cursor.cc',
  'follow/followed_file.cc',
  'follow/followed_log.cc',
  'follow/former_gaps.cc',
  'follow/target_walk.cc',
  'follow/log_files.cc',
  'follow/log_finder.cc',
  'follow/log_follower.cc',
  'follow/log_histories.cc',
  'follow/log_set.cc',
  'follow/lost_name_feed.cc',
  'follow/name_cache.cc',
  'follow/path_follower.cc',
  'follow/path_pattern.cc',
  'follow/rotation_tracker.cc')

client_lib = static_library('appendfs_client',
  client_base_sources, client_rpc_sources, client_append_sources,
  client_read_sources, client_meta_sources, client_impl_sources, client_offline_sources,
  client_follow_sources,
  dependencies: [common, links, rpc, glog])
# A separate target, because client/appendfs.h and common/os/file_system.h both declare `File`.
client_spool_lib = static_library('appendfs_client_spool', client_spool_sources,
  dependencies: [common, links, rpc, glog])
client_libs = [client_lib, client_spool_lib, client_restart_lib]
client = declare_dependency(link_with: client_libs, dependencies: [common, links, rpc, glog])

subdir('c')
subdir('cpp')
