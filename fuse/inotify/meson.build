# The option `inotify`: repeats the changes of other hosts as calls on this mount.
fuse_inotify_sources = files(
  'directory_tracker.cc',
  'event_queue.cc',
  'event_sender.cc',
  'growth_poller.cc',
  'inotify_relay.cc',
  'listing_diff.cc',
  'notifier.cc',
  'notifier_filter.cc',
  'notifier_process.cc',
  'watch_scanner.cc')
