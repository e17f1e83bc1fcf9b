test('chunk_store', executable('chunk_store_test',
    'chunk_store_test.cc', 'full_disk_test.cc', 'descriptors_test.cc',
    'exchanged_directory_test.cc', 'parts_test.cc', 'store_core_test.cc', 'store_damage_test.cc',
    'store_in_place_test.cc', 'scrub_plan_test.cc', 'scrubber_test.cc', 'store_compression_test.cc',
    'store_open_test.cc', 'store_rewrite_test.cc', 'store_time_index_test.cc', 'disk_drain_test.cc',
    'disk_set_test.cc', 'compressed_file_test.cc', 'explain_directory_test.cc',
    'many_replicas_test.cc', 'store_erasure_test.cc',
    '../core/dedup_table_test.cc', '../core/replica_test.cc',
    '../core/sequencer_length_query_test.cc', '../core/sequencer_test.cc',
    '../core/time_index_test.cc', '../core/time_selection_test.cc',
    '../core/replication_chain_test.cc',
    '../compression/compressor_test.cc', '../compression/compression_throttle_test.cc',
    '../search/chunk_sifter_test.cc',
    include_directories: root, override_options: test_options,
    dependencies: [chunk_store, sim_file_system, chunkserver_engine, gtest, gmock]),
  suite: 'unit', protocol: 'gtest', priority: 1, timeout: 120)
test('chunkserver_models', executable('chunkserver_models_test',
    'store_crash_test.cc', 'store_model.cc', '../core/random_protocol_test.cc',
    '../core/sim_cluster.cc', '../core/sim_server.cc', '../search/word_table_test.cc',
    include_directories: root,
    dependencies: [chunk_store, sim_file_system, chunkserver_engine, line_search, gtest]),
  suite: 'unit', protocol: 'gtest', timeout: 120)

# The tests of checksums, file formats and the journal, for `./dev matrix arm64`.
if meson.is_cross_build()
  executable('disk_formats_test',
    '../../common/util/crc32c_test.cc', 'compressed_file_test.cc', 'parts_test.cc',
    'store_core_test.cc', 'store_damage_test.cc', 'store_open_test.cc',
    include_directories: root, dependencies: [chunk_store, sim_file_system, gtest, gmock],
    override_options: ['unity=off'])
endif

benchmark = dependency('benchmark', required: false)
if benchmark.found()
  executable('store_benchmark', 'store_benchmark.cc',
    include_directories: root, dependencies: [chunk_store, benchmark], build_by_default: false)
endif
