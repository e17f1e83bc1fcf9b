# Links for data and commands, and gRPC for the other calls.
chunkserver_rpc_sources = files(
  'append_stream_server.cc',
  'call_stream.cc',
  'command_stream.cc',
  'control_service.cc',
  'fetch_client.cc',
  'grpc_registry_client.cc',
  'owners_service.cc',
  'peer_stream_client.cc',
  'peer_stream_server.cc',
  'presence_service.cc',
  'replicate_queue.cc',
  'scrub_service.cc',
  'trace_service.cc',
  'grpc_access_client.cc',
  'transfer_service.cc')
