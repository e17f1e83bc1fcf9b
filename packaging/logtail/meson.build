install_data('05-appendfs.dtr', install_dir: get_option('datadir') / 'logtail' / 'detectrotate')
