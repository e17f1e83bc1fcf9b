# Requests of the kernel: their callers, threads, interrupts and timeouts.
fuse_kernel_sources = files(
  'attributes.cc',
  'call_stats.cc',
  'caller.cc',
  'current_call.cc',
  'init_reply.cc',
  'interrupt_monitor.cc',
  'kernel_flags.cc',
  'request_timeout_guard.cc',
  'request_threads.cc')
