# Follows a log by its name, across rotations. It uses only the interfaces of client/appendfs.h.
client_follow_sources = files(
  'path_follower.cc',
  'rotation_tracker.cc')
