# Servers that lose what was not synced when they are killed, as when the power fails: the programs'
# own objects, linked with other file systems. Those are found before the ones in the libraries.
lossy_lib = static_library('lossy_file_system', 'lossy_bytes.cc', 'lossy_file_system.cc',
  include_directories: root, dependencies: common)
lossy_file_system = declare_dependency(link_with: lossy_lib, dependencies: common)
test('lossy_file_system', executable('lossy_file_system_test', 'lossy_file_system_test.cc',
    include_directories: root, dependencies: [lossy_file_system, gtest, gmock], override_options: test_options),
  suite: 'unit', protocol: 'gtest')

executable('appendfs-master', 'server_file_system.cc', 'tables_env.cc',
  objects: master_program.extract_all_objects(recursive: false),
  include_directories: root,
  dependencies: [master_server, master_raft, lossy_file_system, with_engine])
executable('appendfs-chunkserver', 'server_file_system.cc',
  objects: chunkserver_program.extract_all_objects(recursive: false),
  include_directories: root,
  dependencies: [chunkserver_process, lossy_file_system, glog])
