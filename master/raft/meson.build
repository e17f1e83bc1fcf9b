# Raft is etcd's library, which is written in Go. It is not linked: only a replicated master loads
# it (raft_library.h).
fs = import('fs')
go = find_program('go', required: get_option('consensus'))
gocode = ''
foreach path : get_option('gocode').split(':')
  if fs.is_dir(path / 'src/go.etcd.io/etcd/raft')
    gocode = get_option('gocode')
  endif
endforeach
if get_option('consensus').enabled() and gocode == ''
  error('no sources of etcd\'s raft library in @0@ (Debian: golang-etcd-server-dev)'.format(get_option('gocode')))
endif
raft_header = []
if get_option('consensus').allowed() and go.found() and gocode != ''
  raft = custom_target('appendfs-raft',
    input: ['etcd/election.go', 'etcd/logger.go', 'etcd/open.go', 'etcd/raft.go', 'etcd/ready.go',
      'etcd/threads.go'],
    depend_files: 'etcd/raft.h',
    output: ['appendfs-raft.so', 'appendfs-raft.h'],
    command: [go, 'build', '-trimpath', '-buildmode=c-shared', '-ldflags=-s -w', '-o', '@OUTPUT0@', '@INPUT@'],
    env: {'CGO_ENABLED': '1', 'GO111MODULE': 'off', 'GOFLAGS': '', 'GOPATH': gocode,
      'GOCACHE': meson.project_build_root() / 'go-cache'},
    install: true,
    install_tag: ['cluster', false],
    install_dir: ['lib/appendfs', false])
  programs += raft
  # Every target that depends on master_raft builds the library too.
  raft_header = raft[1]
else
  message('Built for one master: several need Go and golang-etcd-server-dev')
endif
raft_directory = meson.current_build_dir()

# Replication of the metadata among several masters. Without the library, it never runs.
master_raft_lib = static_library('appendfs_master_raft',
  'consensus_core.cc',
  'consensus_worker.cc',
  'raw_raft_node.cc',
  'log_retention.cc',
  'config_changer.cc',
  'master_list.cc',
  'raft_member.cc',
  'member_links.cc',
  'member_list.cc',
  'member_storage.cc',
  'member_stream.cc',
  'member_tables.cc',
  'etcd_raft_node.cc',
  'raft_library.cc',
  'replicated_tables.cc',
  'rocksdb_consensus_log.cc',
  'rollback_detector.cc',
  'locked_consensus_core.cc',
  'stored_tables.cc',
  'forced_standalone.cc',
  'sync_times.cc',
  'table_changes.cc',
  'consistency_checker.cc',
  'tables_checksum.cc',
  'tables_checksummer.cc',
  'write_behind_tables.cc',
  include_directories: root,
  dependencies: [master_chunks, master_metadata])
master_raft = declare_dependency(link_with: master_raft_lib, sources: raft_header,
  dependencies: [master_chunks, master_metadata])
# Lets programs that are not installed find the library.
with_engine = declare_dependency(dependencies: master_raft,
  link_args: '-Wl,-rpath,' + raft_directory)
