# Implements the interfaces of client/appendfs.h.
client_impl_sources = files(
  'client_impl.cc',
  'client_components.cc',
  'file_impl.cc',
  'open_files.cc',
  'start_client.cc')
