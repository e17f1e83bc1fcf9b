# Connection settings, which the client library reads too.
common_config_sources = files(
  'config_syntax.cc',
  'connection_values.cc',
  'saved_clusters.cc',
  'user_config.cc')

# Flags, configuration files and logging of our own executables.
program_sources = files(
  'abseil_log.cc',
  'config_file.cc',
  'log_files.cc',
  'log_level.cc',
  'log_queue.cc',
  'option.cc',
  'option_values.cc',
  'program.cc',
  'usage.cc')
