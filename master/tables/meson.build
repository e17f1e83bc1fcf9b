# Key-value interfaces, keys and records.
master_tables_sources = files(
  'layout.cc',
  'overlay.cc',
  'records.cc',
  'table_names.cc')
