console_assets = custom_target('console_assets',
  input: [web_assets, 'assets/grep.js'],
  output: 'console_assets.cc',
  command: [find_program('python3'), files('../../tools/build/embed.py'), '@OUTPUT@',
    'ConsoleAsset', '@INPUT@'])

# `appendfs console`: the web console on the user's machine.
cli_console_sources = files(
  'adjacent_files.cc',
  'console_verb.cc',
  'download_stream.cc',
  'file_excerpt.cc',
  'file_pages.cc',
  'grep_form.cc',
  'grep_page.cc',
  'grep_stream.cc',
  'lazy_client.cc',
  'leader_page_client.cc',
  'line_snippet.cc',
  'match_histogram.cc')
