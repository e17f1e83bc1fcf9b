# The write path: batches, retries and coalescing.
client_append_sources = files(
  'append_completion.cc',
  'append_batches.cc',
  'append_stream.cc',
  'appender.cc',
  'appender_core.cc',
  'append_coalescer.cc',
  'spool_waiters.cc')
