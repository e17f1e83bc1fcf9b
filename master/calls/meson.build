# The requests of clients, and the filters for guests.
master_calls_sources = files(
  'call_authorizer.cc',
  'client_stream.cc',
  'client_streams.cc',
  'compression_advice.cc',
  'guest_request_filter.cc',
  'guest_redaction.cc',
  'master_calls.cc',
  'master_reads.cc',
  'peer_registry.cc',
  'path_claims.cc')
