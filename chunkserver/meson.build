# The layers, from the lowest to the highest (tests/include_rule has the order).

# The append protocol as state machines, without threads, I/O or clocks.
chunkserver_core_sources = files(
  'core/dedup_table.cc',
  'core/read_index_tracker.cc',
  'core/replica.cc',
  'core/replication_chain.cc',
  'core/sequencer.cc',
  'core/stamp_index.cc',
  'core/time_index.cc',
  'core/time_selection.cc')

# Replicas on disk: the journal, chunk files and sidecars.
chunk_store_sources = files(
  'store/block_checksums.cc',
  'store/compressed/compressed_file.cc',
  'store/compressed/frame_cache.cc',
  'store/compressed/frame_reader.cc',
  'store/compressed/frame_table.cc',
  'store/compressed/stamp_blocks.cc',
  'store/compressed/zstd_frames.cc',
  'store/core/change_validator.cc',
  'store/core/checkpointer.cc',
  'store/core/chunk_file_cache.cc',
  'store/core/chunk_write_lock.cc',
  'store/core/compressed_file_installer.cc',
  'store/core/file_syncer.cc',
  'store/core/group_committer.cc',
  'store/core/identity_file_writer.cc',
  'store/core/import.cc',
  'store/core/import_installer.cc',
  'store/core/in_place_writer.cc',
  'store/core/replica_compression.cc',
  'store/core/replica_deleter.cc',
  'store/core/replica_file_reader.cc',
  'store/core/store_core.cc',
  'store/core/store_state.cc',
  'store/directory_files.cc',
  'store/disks/disk_drain.cc',
  'store/disks/disk_selector.cc',
  'store/disks/disk_set.cc',
  'store/disks/threaded_chunk_store.cc',
  'store/journal/apply_plan.cc',
  'store/journal/group.cc',
  'store/journal/journal.cc',
  'store/journal/read_plan.cc',
  'store/journal/record.cc',
  'store/journal/recovery.cc',
  'store/journal/replica_loader.cc',
  'store/journal/stored_replica.cc',
  'store/journal/unapplied_tail.cc',
  'store/layout.cc',
  'store/manifest.cc',
  'store/position_file.cc',
  'store/scrub/check_directory.cc',
  'store/scrub/explain_directory.cc',
  'store/scrub/scrub_plan.cc',
  'store/scrub/scrubber.cc',
  'store/sidecar.cc')

chunk_store_lib = static_library('appendfs_chunk_store',
  chunkserver_core_sources, chunk_store_sources,
  dependencies: [common, glog, zstd])
chunk_store = declare_dependency(link_with: chunk_store_lib, dependencies: [common, glog, zstd])

# Drives the state machines with threads, peers, the store and the master.
chunkserver_engine_sources = files(
  'engine/append_trace.cc',
  'engine/chunk.cc',
  'engine/chunk_reader.cc',
  'engine/command_handler.cc',
  'engine/disk_info.cc',
  'engine/disk_readers.cc',
  'engine/engine.cc',
  'engine/event_queue.cc',
  'engine/grant_verifier.cc',
  'engine/heartbeat.cc',
  'engine/identity_manager.cc',
  'engine/identity_store.cc',
  'engine/leader_client.cc',
  'engine/link_authorizer.cc',
  'engine/membership.cc',
  'engine/open_replicas.cc',
  'engine/position_saver.cc',
  'engine/replica_commands.cc',
  'engine/replica_reconciler.cc',
  'engine/replica_sha256.cc',
  'engine/server_settings.cc')

# Searches replicas for matching lines.
chunkserver_search_sources = files(
  'search/chunk_scan.cc',
  'search/chunk_sifter.cc',
  'search/chunk_words.cc',
  'search/index_segment.cc',
  'search/line_searcher.cc',
  'search/replica_search.cc',
  'search/search_pool.cc',
  'search/search_queue.cc',
  'search/word_bits.cc',
  'search/word_index.cc',
  'search/word_indexer.cc',
  'search/word_query.cc',
  'search/word_table.cc')

# Compresses replicas at rest in the background.
chunkserver_compression_sources = files(
  'compression/compression_throttle.cc',
  'compression/compressor.cc',
  'compression/replica_compressor.cc')

# Uploads to the archive's bucket, and reads from it.
chunkserver_archive_sources = files(
  'archive/archived_chunk.cc',
  'archive/cold_reader.cc',
  'archive/object_format.cc',
  'archive/object_reader.cc',
  'archive/transfer_runner.cc')

# Links for data and commands, and gRPC for the other calls.
chunkserver_rpc_sources = files(
  'rpc/append_stream_server.cc',
  'rpc/call_stream.cc',
  'rpc/command_stream.cc',
  'rpc/control_service.cc',
  'rpc/fetch_client.cc',
  'rpc/grpc_access_client.cc',
  'rpc/grpc_registry_client.cc',
  'rpc/owners_service.cc',
  'rpc/peer_stream_client.cc',
  'rpc/peer_stream_server.cc',
  'rpc/presence_service.cc',
  'rpc/replicate_queue.cc',
  'rpc/scrub_service.cc',
  'rpc/trace_service.cc',
  'rpc/transfer_service.cc')

chunkserver_engine_lib = static_library('appendfs_chunkserver_engine',
  chunkserver_engine_sources, chunkserver_search_sources, chunkserver_compression_sources,
  chunkserver_archive_sources, chunkserver_rpc_sources,
  dependencies: [chunk_store, line_search, s3, links, rpc])
chunkserver_engine = declare_dependency(link_with: chunkserver_engine_lib,
  dependencies: [chunk_store, line_search, s3, links, rpc])

# Metrics, load and startup progress.
chunkserver_monitoring_sources = files(
  'monitoring/load_meter.cc',
  'monitoring/server_metrics.cc',
  'monitoring/startup_progress.cc')

# A whole chunkserver without main(), so that tests can start one.
chunkserver_process_lib = static_library('appendfs_chunkserver_process',
  chunkserver_monitoring_sources,
  'chunkserver_main.cc',
  'chunkserver_process.cc',
  include_directories: root,
  dependencies: [chunkserver_engine, http, program, server_files])
chunkserver_process = declare_dependency(link_with: chunkserver_process_lib,
  dependencies: [chunkserver_engine, http, program, server_files])

chunkserver_program = executable('appendfs-chunkserver', 'main.cc',
  include_directories: root,
  dependencies: [chunkserver_process, glog],
  install: true, install_tag: 'cluster', install_dir: get_option('sbindir'))
programs += chunkserver_program
