# configure_file's own substitution would also rewrite the backslashes of roff.
foreach page : ['appendfs.1', 'appendfs.3', 'appendfs-chunkserver.8', 'appendfs-master.8',
    'appendfs-bootstrap.8', 'appendfs-csi.8', 'mount.appendfs.8']
  programs += custom_target(page,
    input: page,
    output: page,
    command: ['sed', '/^.TH /s/@VERSION@/' + meson.project_version() + '/', '@INPUT@'],
    capture: true,
    install: true,
    install_dir: get_option('mandir') / 'man' + page.split('.')[-1])
endforeach
