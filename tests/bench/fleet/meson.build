benchmarks += executable('appendfs-fleet-bench',
  'fleet_layout.cc', 'fleet_run.cc', 'main.cc', 'master_processes.cc', 'metadata_filler.cc',
  'simulated_client.cc', 'simulated_server.cc', '../frame.cc', '../meter.cc',
  build_by_default: false,
  include_directories: root,
  dependencies: [master_metadata, master_chunks, links, rpc, cli11, rocksdb])
