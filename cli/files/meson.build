# Subcommands that list, read, search and append to files.
cli_files_sources = files(
  'append_verb.cc',
  'grep.cc',
  'grep_verb.cc',
  'line_printer.cc',
  'list_verbs.cc',
  'name_verbs.cc',
  'print_verbs.cc',
  'tail_files.cc',
  'tail_verb.cc',
  'usage_verb.cc',
  'cat_filter.cc',
  'listing.cc',
  'rotation_warner.cc',
  'status_format.cc',
  'grep_targets.cc',
  'merge_by_time.cc',
  'time_options.cc')
