# Finds the lines that match a pattern, in chunkservers and in the command.
line_search_lib = static_library('appendfs_line_search',
  'line_finder.cc',
  'line_pattern.cc',
  include_directories: root,
  dependencies: [common, re2])
line_search = declare_dependency(link_with: line_search_lib, dependencies: common)
