sim_file_system_lib = static_library('sim_file_system', 'sim_file_system.cc', 'sim_node.cc',
  include_directories: root, dependencies: common)
sim_file_system = declare_dependency(link_with: sim_file_system_lib, dependencies: common)

test('file_system_conformance', executable('file_system_conformance_test',
    'file_system_conformance_test.cc',
    include_directories: root,
    dependencies: [sim_file_system, lossy_file_system, gtest, gmock], override_options: test_options),
  suite: 'unit', protocol: 'gtest')

# A separate target, because client/appendfs.h and common/os/file_system.h both declare `File`.
sim_mount_lib = static_library('sim_mount', 'mount_daemon.cc', 'log_program.cc',
  include_directories: root, dependencies: client)

# Simulates whole clusters on one thread, with faults. The address of the hash seed must not depend
# on the rest of the program (fixed_addresses.h).
sanitized = get_option('b_sanitize') != 'none'
appendfs_sim = executable('appendfs-sim',
  'client_node.cc', 'disk_faults.cc', 'faults.cc', 'fixed_addresses.cc', 'guests.cc', 'history.cc', 'kernel.cc',
  'invariant_checker.cc', 'sim_length_client.cc', 'main.cc', 'master_node.cc', 'raft_invariant_checker.cc', 'member_node.cc',
  'namespace_workload.cc', 'network.cc', 'planted.cc', 'scenarios.cc', 'sim_leader.cc', 'runs.cc', 'scripted_faults.cc',
  'server_node.cc', 'sim_chunk_store.cc', 'sim_consensus_log.cc', 'sim_meta_log.cc',
  'sim_tables.cc', 'simulation.cc', 'paused_client_faults.cc', 'fault_targets.cc', 'failover_faults.cc', 'world.cc',
  'clock_faults.cc', 'rollback_faults.cc', 'link_faults.cc', 'lost_write_faults.cc', 'sim_peer_links.cc', 'rule_workload.cc',
  include_directories: root,
  dependencies: [sim_file_system, chunkserver_engine, chunk_store, master_chunks, master_metadata, master_server, master_calls, master_raft, with_engine, client, cli11, glog],
  link_with: [sim_mount_lib, fuse_write_lib],
  pie: sanitized,
  link_args: sanitized ? [] : ['-no-pie', '-Wl,--section-start=.appendfs_hash_seed=0x30000000'])
# A few seeds only; ./dev test runs many after the unit tests.
test('simulation', appendfs_sim, args: ['--seeds', '8', '--jobs', '1'], suite: 'unit',
  timeout: 60)
# A recovery picks a server that still has the copy of an abandoned recovery.
test('simulation_stale_copy', appendfs_sim, args: ['--seed', '8105275'], suite: 'unit', timeout: 60)
