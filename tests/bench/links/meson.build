benchmarks += executable('appendfs-links-bench', 'main.cc', '../frame.cc', '../meter.cc',
  build_by_default: false,
  include_directories: root,
  dependencies: [links, cli11])
