# `./dev build` and `./dev bench` compile these programs. No test needs them.
benchmarks = []
benchmarks += executable('appendfs-bench', 'cluster.cc', 'frame.cc', 'library.cc', 'main.cc', 'meter.cc', 'workloads.cc',
  build_by_default: false,
  include_directories: root, link_with: c_library, dependencies: [absl, cli11, threads])
# Only `./dev bench peers` compiles this one, after it has installed the NATS library.
executable('appendfs-broker-load', 'peers/broker_load.cc', 'meter.cc',
  build_by_default: false,
  include_directories: root, link_with: c_library, link_args: '-lnats', dependencies: threads)
benchmarks += executable('appendfs-lost-hosts-load', 'lost_hosts_load.cc',
  build_by_default: false, include_directories: root, dependencies: client)
subdir('consensus')
subdir('links')
subdir('master')
subdir('fleet')
alias_target('benchmarks', benchmarks)
