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

version_lib = static_library('appendfs_version', 'version.cc',
  include_directories: root,
  cpp_args: version_define,
  override_options: ['unity=off'])

# Status, ids, clocks and the protocol version.
common_base_sources = files(
  'escape.cc',
  'file_lock.cc',
  'file_lock_proto.cc',
  'lock_table.cc',
  'interruption.cc',
  'protocol.cc',
  'stamps.cc',
  'status.cc',
  'utf8.cc',
  'wait.cc')

# The layers, from the lowest to the highest (tests/include_rule has the order).
subdir('util')
subdir('os')
subdir('lease')
subdir('config')

# What every part of the product uses.
common_lib = static_library('appendfs_common',
  common_base_sources, common_util_sources, common_os_sources, common_lease_sources,
  common_config_sources,
  link_whole: version_lib,
  include_directories: root,
  dependencies: [messages, absl, threads, tsan, isal])
common = declare_dependency(link_with: common_lib, include_directories: root,
  dependencies: [messages, absl, threads, tsan])

# The file system of the servers. It is a separate library so that tests/power_loss can replace it.
server_files_lib = static_library('appendfs_server_file_system',
  'os/server_file_system.cc',
  include_directories: root,
  dependencies: common)
server_files = declare_dependency(link_with: server_files_lib, dependencies: common)

# Replaces libc's syscall(), so it is for our own executables only.
wait_clock_lib = static_library('appendfs_wait_clock', 'os/futex_monotonic_shim.cc',
  include_directories: root, dependencies: common)

# No library that users link or load may depend on `program`, because it brings in wait_clock_lib.
absl_log = []
foreach name : ['initialize', 'globals', 'sink_registry']
  absl_log += dependency('absl_log_' + name, method: 'pkg-config', required: false)
endforeach
program_lib = static_library('appendfs_program', program_sources,
  dependencies: [common, cli11, glog, absl_log])
program = declare_dependency(link_with: [program_lib, wait_clock_lib],
  link_args: '-Wl,--undefined=syscall', dependencies: [common, cli11, glog])

subdir('security')
subdir('link')
subdir('rpc')
subdir('http')
