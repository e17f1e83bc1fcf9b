# Subcommands for quotas, retention, expiry, compression and the trash.
cli_policy_sources = files(
  'compress_verb.cc',
  'quota_verbs.cc',
  'retention_verbs.cc',
  'trash_verbs.cc',
  'expire_verb.cc')
