# Subcommands for quotas, retention, expiry, compression and the trash.
cli_policy_lib = static_library('appendfs_cli_policy',
  'compress_verb.cc',
  'quota_verbs.cc',
  'retention_verbs.cc',
  'trash_verbs.cc',
  'expire_verb.cc',
  include_directories: root,
  dependencies: cli_support)
cli_policy = declare_dependency(link_with: cli_policy_lib, dependencies: cli_support)
