# The layers, from the lowest to the highest (tests/include_rule has the order).
subdir('support')
subdir('mounts')
subdir('copy')
subdir('policy')
subdir('files')
subdir('admin')
subdir('console')
subdir('cluster')

# The subcommands share two libraries, because CLI11 and the JSON library add about ten seconds to
# each unit.
cli_admin_lib = static_library('appendfs_cli_admin',
  cli_mounts_sources, cli_policy_sources, cli_admin_sources, cli_console_sources,
  cli_cluster_sources, console_assets,
  dependencies: [cli_support, web])
cli_files_lib = static_library('appendfs_cli_files', cli_copy_sources, cli_files_sources,
  'cli_main.cc',
  dependencies: cli_support)
cli = declare_dependency(link_with: [cli_files_lib, cli_admin_lib],
  dependencies: [cli_support, web])

appendfs = executable('appendfs', 'main.cc', dependencies: cli, install: true, install_tag: 'cluster')
programs += appendfs
