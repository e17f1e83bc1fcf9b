# The CA, join tokens, key rotation and guests.
master_auth_sources = files(
  'identity_binder.cc',
  'ca_rotation.cc',
  'tls_migration.cc',
  'exports.cc',
  'ca_bootstrap.cc',
  'guests.cc',
  'identities.cc',
  'identity_lists.cc',
  'identity_log.cc',
  'invitations.cc',
  'enrollment.cc',
  'key_rotator.cc',
  'grant_key_rotator.cc',
  'local_identity.cc',
  'signing.cc')
