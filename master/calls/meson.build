# The requests of clients, and the filters for guests.
master_calls_lib = static_library('appendfs_master_calls',
  'call_authorizer.cc',
  'client_stream.cc',
  'client_streams.cc',
  'compression_advice.cc',
  'guest_response_filter.cc',
  'guest_request_filter.cc',
  'guest_redaction.cc',
  'master_calls.cc',
  'master_reads.cc',
  'peer_registry.cc',
  'path_claims.cc',
  include_directories: root,
  dependencies: [master_sessions, master_auth, master_chunks])
master_calls = declare_dependency(link_with: master_calls_lib,
  dependencies: [master_sessions, master_auth, master_chunks])
