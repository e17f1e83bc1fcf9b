# Units that name the programs where they are installed.
paths = configuration_data({
  'sbindir': get_option('prefix') / get_option('sbindir'),
  'bindir': get_option('prefix') / get_option('bindir'),
})
foreach unit : ['appendfs-master.service', 'appendfs-chunkserver.service', 'appendfs-mount@.service',
                'appendfs-journal@.service']
  configure_file(input: unit + '.in', output: unit, configuration: paths,
    install_dir: 'lib/systemd/system')
endforeach
install_data('appendfs.sysusers', install_dir: 'lib/sysusers.d', rename: 'appendfs.conf')
install_data('appendfs.tmpfiles', install_dir: 'lib/tmpfiles.d', rename: 'appendfs.conf')
