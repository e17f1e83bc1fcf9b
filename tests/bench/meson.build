executable('appendfs-bench', 'cluster.cc', 'frame.cc', 'library.cc', 'main.cc', 'meter.cc', 'workloads.cc',
  include_directories: root, link_with: c_library, dependencies: [absl, cli11, threads])
subdir('consensus')
subdir('links')
subdir('master')
subdir('fleet')
