# The daemon without main() and without a client implementation, so that tests can mount a fake
# client.
fuse_lib = static_library('appendfs_fuse',
  'control_service.cc',
  'mount_metrics.cc',
  'mount_process.cc',
  'mount_report.cc',
  'session.cc',
  'stop_signals.cc',
  include_directories: root,
  dependencies: [fuse_core, http, rpc, fuse3],
  override_options: less_optimized)
fuse = declare_dependency(link_with: fuse_lib,
  dependencies: [fuse_core, http, rpc])

mount_main_lib = static_library('appendfs_mount_main', 'main.cc',
  dependencies: [fuse, client, program],
  override_options: less_optimized)
programs += executable('mount.appendfs',
  # The linker keeps the first copy of an inline function, so the optimized libraries come first.
  link_whole: [fuse_core_lib, client_lib, links_lib, mount_main_lib],
  dependencies: [fuse, client, program],
  install: true,
  install_dir: get_option('sbindir'))
# mount(8) uses this name for the type fuse.appendfs, which the kernel shows, and for remounts.
install_symlink('mount.fuse.appendfs', pointing_to: 'mount.appendfs',
  install_dir: get_option('sbindir'))
