# The protocol of appends as state machines: no threads, no I/O, no clocks.
chunkserver_core_lib = static_library('appendfs_chunkserver_core',
  'core/dedup_memory.cc',
  'core/freshness.cc',
  'core/replica.cc',
  'core/sequencer.cc',
  include_directories: root,
  dependencies: common)
chunkserver_core = declare_dependency(link_with: chunkserver_core_lib, dependencies: common)

# Replicas on disk: journal, chunk files, sidecars.
zstd = dependency('libzstd')
chunk_store_lib = static_library('appendfs_chunk_store',
  'store/apply_plan.cc',
  'store/block_sums.cc',
  'store/check_directory.cc',
  'store/checkpoints.cc',
  'store/chunk_files.cc',
  'store/chunk_reads.cc',
  'store/chunk_write.cc',
  'store/compressed_file.cc',
  'store/compressions.cc',
  'store/directory_files.cc',
  'store/disk_drain.cc',
  'store/disk_opening.cc',
  'store/disk_routes.cc',
  'store/disk_set.cc',
  'store/explain_directory.cc',
  'store/file_syncs.cc',
  'store/frame_cache.cc',
  'store/frame_reader.cc',
  'store/frame_table.cc',
  'store/group.cc',
  'store/group_checks.cc',
  'store/group_commits.cc',
  'store/identity_writes.cc',
  'store/import.cc',
  'store/imports.cc',
  'store/in_place_writes.cc',
  'store/journal.cc',
  'store/layout.cc',
  'store/read_plan.cc',
  'store/record.cc',
  'store/recovery.cc',
  'store/removals.cc',
  'store/replica_compression.cc',
  'store/scrub_plan.cc',
  'store/scrubber.cc',
  'store/sidecar.cc',
  'store/store_core.cc',
  'store/store_opening.cc',
  'store/store_tables.cc',
  'store/stored_replica.cc',
  'store/threaded_chunk_store.cc',
  'store/unapplied_tail.cc',
  'store/zstd_frames.cc',
  'store/position_file.cc',
  include_directories: root,
  dependencies: [chunkserver_core, glog, zstd])
chunk_store = declare_dependency(link_with: chunk_store_lib,
  dependencies: [chunkserver_core, glog, zstd])

# What drives the cores: streams and store on one side, the master on the other.
chunkserver_engine_lib = static_library('appendfs_chunkserver_engine',
  'engine/append_trace.cc',
  'engine/chunk.cc',
  'engine/conformer.cc',
  'engine/control.cc',
  'engine/disk_info.cc',
  'engine/disk_readers.cc',
  'engine/engine.cc',
  'engine/event_queue.cc',
  'engine/grant_verifier.cc',
  'engine/heartbeat.cc',
  'engine/identity_copies.cc',
  'engine/identity_keeper.cc',
  'engine/leading_master.cc',
  'engine/link_rights.cc',
  'engine/membership.cc',
  'engine/open_replicas.cc',
  'engine/pending_copies.cc',
  'engine/replica_commands.cc',
  'engine/replica_sha256.cc',
  'engine/server_settings.cc',
  'engine/chunk_reader.cc',
  'engine/worker_pool.cc',
  'engine/position_saver.cc',
  include_directories: root,
  dependencies: [chunk_store, security, glog])
chunkserver_engine = declare_dependency(link_with: chunkserver_engine_lib,
  dependencies: [chunk_store, security, glog])

# Background work on what is at rest, and searches.
word_table_lib = static_library('appendfs_word_table',
  'search/word_table.cc',
  include_directories: root,
  dependencies: common)
word_table = declare_dependency(link_with: word_table_lib, dependencies: common)
searching_lib = static_library('appendfs_searching',
  'search/line_searcher.cc',
  'search/replica_search.cc',
  include_directories: root,
  dependencies: [chunkserver_engine, line_search, word_table])
searching = declare_dependency(link_with: searching_lib,
  dependencies: [chunkserver_engine, line_search, word_table])
rested_lib = static_library('appendfs_rested',
  'compression/compression_pace.cc',
  'compression/compressor.cc',
  'compression/replica_packer.cc',
  include_directories: root,
  dependencies: [chunkserver_engine, word_table])
rested = declare_dependency(link_with: rested_lib,
  dependencies: [chunkserver_engine, searching, word_table])

# The wire on both sides of the engine: links for data and commands, gRPC for the rest.
chunkserver_rpc_lib = static_library('appendfs_chunkserver_rpc',
  'rpc/append_stream_server.cc',
  'rpc/call_stream.cc',
  'rpc/command_stream.cc',
  'rpc/control_service.cc',
  'rpc/fetch_client.cc',
  'rpc/grpc_registry_client.cc',
  'rpc/owners_service.cc',
  'rpc/presence_service.cc',
  'rpc/peer_stream_client.cc',
  'rpc/peer_stream_server.cc',
  'rpc/replicate_queue.cc',
  'rpc/scrub_service.cc',
  'rpc/trace_service.cc',
  include_directories: root,
  dependencies: [chunkserver_engine, links, rpc, glog])
chunkserver_rpc = declare_dependency(link_with: chunkserver_rpc_lib,
  dependencies: [chunkserver_engine, links, rpc])

# What operators are told.
chunkserver_operations_lib = static_library('appendfs_chunkserver_operations',
  'operations/machine.cc',
  'operations/opening_reports.cc',
  'operations/pressure_meter.cc',
  'operations/server_metrics.cc',
  include_directories: root,
  dependencies: [chunk_store, http])
chunkserver_operations = declare_dependency(link_with: chunkserver_operations_lib,
  dependencies: [chunk_store, http])

# A whole server, which tests start, too.
chunkserver_process_lib = static_library('appendfs_chunkserver_process',
  'chunkserver_process.cc',
  'start_report.cc',
  include_directories: root,
  dependencies: [chunkserver_rpc, chunk_store, chunkserver_operations, rested, program, server_files,
    glog])
chunkserver_process = declare_dependency(link_with: chunkserver_process_lib,
  dependencies: [chunkserver_rpc, chunk_store, chunkserver_operations, rested, program, server_files])

chunkserver_program = executable('appendfs-chunkserver', 'main.cc', 'check_program.cc',
  include_directories: root,
  dependencies: [chunkserver_process, glog],
  install: true, install_dir: get_option('sbindir'))
programs += chunkserver_program
