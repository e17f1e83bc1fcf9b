# What the master and `appendfs console` both use to render the web console. Each program embeds
# the assets.
web_assets = files('assets/icon.svg', 'assets/page.css', 'assets/page.js')
web_lib = static_library('appendfs_web',
  'color_codes.cc',
  'file_parts.cc',
  'html.cc',
  'template.cc',
  include_directories: root,
  dependencies: http)
web = declare_dependency(link_with: web_lib, dependencies: http)
