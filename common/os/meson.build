# Files, memory, sockets and systemd.
common_os_lib = static_library('appendfs_common_os',
  'direct_writer.cc',
  'directory_names.cc',
  'control_socket.cc',
  'spool_location.cc',
  'file_system.cc',
  'huge_page_pool.cc',
  'listen_sockets.cc',
  'mount_table.cc',
  'aligned_memory.cc',
  'posix_file_system.cc',
  'resident_memory.cc',
  'run_program.cc',
  'systemd.cc',
  'available_memory.cc',
  'standard_descriptors.cc',
  'trusted_directory.cc',
  'mount_point_guard.cc',
  include_directories: root,
  dependencies: common_util)
common_os = declare_dependency(link_with: common_os_lib, dependencies: common_util)

# The file system of the servers. It is a separate library so that tests/power_loss can replace it.
server_files_lib = static_library('appendfs_server_file_system',
  'server_file_system.cc',
  include_directories: root,
  dependencies: common_os)
server_files = declare_dependency(link_with: server_files_lib, dependencies: common_os)

# Replaces libc's syscall(), so it is for our own executables only.
wait_clock_lib = static_library('appendfs_wait_clock', 'futex_monotonic_shim.cc',
  include_directories: root, dependencies: common_os)
