benchmarks += executable('appendfs-consensus-bench', 'main.cc', 'trio.cc', '../frame.cc', '../meter.cc',
  build_by_default: false,
  include_directories: root,
  dependencies: [master_raft, with_engine, cli11])
