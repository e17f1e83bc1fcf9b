# Connections to masters and chunkservers, the session and the identity.
client_rpc_sources = files(
  'chunk_client.cc',
  'client_identity.cc',
  'tail_length_cache.cc',
  'length_request_batcher.cc',
  'lock_client.cc',
  'master_client.cc',
  'leader_connection.cc',
  'load_credentials.cc',
  'retry_error_selector.cc',
  'session.cc',
  'unreachable_servers.cc',
  'mutation_ids.cc')
