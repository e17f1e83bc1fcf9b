benchmarks += executable('appendfs-master-bench', 'fleet.cc', 'main.cc', 'bench_master.cc', '../frame.cc', '../meter.cc',
  build_by_default: false,
  include_directories: root,
  dependencies: [master_metadata, master_chunks, master_calls, cli11])
benchmarks += executable('appendfs-takeover-bench', 'takeover.cc', '../meter.cc',
  build_by_default: false,
  include_directories: root,
  dependencies: [master_server, memory_tables])
benchmarks += executable('appendfs-fill-master', 'fill.cc', '../frame.cc', '../meter.cc',
  build_by_default: false,
  include_directories: root,
  dependencies: [master_metadata, cli11])
benchmarks += executable('appendfs-age-cluster', 'age.cc', '../frame.cc',
  build_by_default: false,
  include_directories: root,
  dependencies: [master_metadata, chunk_store, cli11])
