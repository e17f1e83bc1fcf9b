# Stores records on the local disk while the cluster is unreachable.
client_spool_sources = files(
  'client_spool.cc',
  'delivery_verifier.cc',
  'journal.cc',
  'journal_format.cc',
  'dead_letter_files.cc',
  'spool.cc',
  'spool_core.cc',
  'spool_file_system.cc',
  'spool_identity.cc',
  'spool_session.cc',
  'spooled_paths.cc',
  'spool_reader.cc',
  'spool_diagnosis.cc',
  'spool_side_files.cc')
