# The daemon without main() and without a client implementation, so that tests can mount a fake
# client.
fuse_lib = static_library('appendfs_fuse',
  'control_service.cc',
  'login_session.cc',
  'mount_metrics.cc',
  'mount_process.cc',
  'mount_report.cc',
  'session.cc',
  'stop_signals.cc',
  include_directories: root,
  dependencies: [fuse_core, http, program, rpc, fuse3])
fuse = declare_dependency(link_with: fuse_lib,
  dependencies: [fuse_core, http, program, rpc])

mount_program = executable('mount.appendfs', 'main.cc',
  dependencies: [fuse, client, program],
  install: true, install_tag: 'cluster',
  install_dir: get_option('sbindir'))
programs += mount_program
# mount(8) uses this name for the type fuse.appendfs, which the kernel shows, and for remounts.
install_symlink('mount.fuse.appendfs', pointing_to: 'mount.appendfs', install_tag: 'cluster',
  install_dir: get_option('sbindir'))
