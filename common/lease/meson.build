# Leases on cached inodes and lengths, and their invalidation.
common_lease_sources = files(
  'length_lease_table.cc',
  'inode_lease_table.cc',
  'leases.cc')
