# Where Debian keeps the sources of Go packages; a program's go.mod names it (doc.go).
install_data('go.mod', 'call.go', 'client.go', 'doc.go', 'error.go', 'example_test.go', 'file.go',
  'follower.go', 'names.go', 'slog_example_test.go',
  install_dir: get_option('datadir') / 'gocode' / 'src' / 'appendfs')
