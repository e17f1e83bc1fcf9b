# Programs that can speak another wire version: the installed programs' objects, and the emulation.
protocol_emulation = declare_dependency(link_whole: static_library('protocol_emulation',
  'protocol_emulation.cc', include_directories: root, dependencies: common))

foreach name, parts : {
  'appendfs': [appendfs, cli],
  'appendfs-master': [master_program, [master_server, with_engine]],
  'appendfs-chunkserver': [chunkserver_program, chunkserver_process],
  'mount.appendfs': [mount_program, [fuse, client, program]],
}
  executable(name, objects: parts[0].extract_all_objects(recursive: false),
    dependencies: [parts[1], protocol_emulation, test_linker])
endforeach
