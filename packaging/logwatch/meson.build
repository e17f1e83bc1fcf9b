install_data('http.conf', 'postgresql.conf',
  install_dir: get_option('datadir') / 'logwatch' / 'dist.conf' / 'logfiles')
