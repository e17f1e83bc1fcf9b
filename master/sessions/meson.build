# Client sessions, open inodes and file locks.
master_sessions_sources = files(
  'client_list.cc',
  'lock_table.cc',
  'locks.cc',
  'open_inodes.cc',
  'sessions.cc')
