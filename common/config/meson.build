# Connection settings, which the client library reads too.
common_config_lib = static_library('appendfs_common_config',
  'config_syntax.cc',
  'connection_values.cc',
  'saved_clusters.cc',
  'user_config.cc',
  include_directories: root,
  dependencies: common_os)
common_config = declare_dependency(link_with: common_config_lib, dependencies: common_os)

# Flags, configuration files and logging of our own executables. No library that users link or load
# may depend on `program`, because it brings in wait_clock_lib.
program_lib = static_library('appendfs_program',
  'config_file.cc',
  'log_files.cc',
  'log_level.cc',
  'log_queue.cc',
  'option.cc',
  'option_values.cc',
  'program.cc',
  'usage.cc',
  include_directories: root,
  dependencies: [common_config, cli11, glog])
program = declare_dependency(link_with: [program_lib, wait_clock_lib],
  link_args: '-Wl,--undefined=syscall', dependencies: [common_config, cli11, glog])
