# ThreadSanitizer needs annotations for absl::Mutex and absl::Notification.
tsan = []
if get_option('b_sanitize') == 'thread'
  tsan_lib = static_library('appendfs_tsan',
    '../tools/tsan/absl_mutex.cc', '../tools/tsan/absl_notification.cc', dependencies: absl,
    override_options: ['unity=off'])
  # Not link_whole, which would copy the objects into every static library.
  tsan = declare_dependency(link_with: tsan_lib,
    link_args: '-Wl,--undefined=appendfs_tsan_mutex,--undefined=appendfs_tsan_notification')
endif

# The only target that is compiled with the version number.
version_lib = static_library('appendfs_version', 'version.cc',
  include_directories: root,
  cpp_args: '-DAPPENDFS_VERSION="@0@"'.format(meson.project_version()),
  override_options: ['unity=off'])

# Status, ids, clocks and the protocol version.
common_base_lib = static_library('appendfs_common_base',
  'escape.cc',
  'file_lock.cc',
  'file_lock_proto.cc',
  'interruption.cc',
  'protocol.cc',
  'status.cc',
  'utf8.cc',
  'wait.cc',
  link_whole: version_lib,
  include_directories: root,
  dependencies: [messages, absl, threads, tsan])
common_base = declare_dependency(link_with: common_base_lib,
  dependencies: [messages, absl, threads, tsan])

# One library for each layer, from the lowest to the highest (tests/include_rule has the order).
subdir('util')
subdir('os')
subdir('lease')
subdir('config')

# What every part of the product uses.
common_libs = [common_config_lib, common_lease_lib, common_os_lib, common_util_lib, common_base_lib]
common = declare_dependency(link_with: common_libs, include_directories: root,
  dependencies: [messages, absl, threads, tsan])

subdir('security')
subdir('link')
subdir('rpc')
subdir('http')
