# Files, memory, sockets and systemd.
common_os_sources = files(
  'direct_writer.cc',
  'directory_names.cc',
  'control_socket.cc',
  'spool_location.cc',
  'file_system.cc',
  'huge_page_pool.cc',
  'listen_sockets.cc',
  'mount_table.cc',
  'aligned_memory.cc',
  'mount_point_guard.cc',  # before glibc 2.36, <sys/mount.h> must precede <linux/fs.h>
  'posix_file_system.cc',
  'resident_memory.cc',
  'run_program.cc',
  'small_input.cc',
  'systemd.cc',
  'available_memory.cc',
  'standard_descriptors.cc',
  'trusted_directory.cc')
