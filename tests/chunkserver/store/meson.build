test('chunk_store', executable('chunk_store_test',
    'chunk_store_test.cc', 'full_disk_test.cc',
    include_directories: root, dependencies: [chunk_store, sim_file_system, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('chunk_store_core', executable('store_core_test',
    'descriptors_test.cc', 'exchanged_directory_test.cc', 'parts_test.cc', 'store_core_test.cc', 'store_damage_test.cc', 'store_in_place_test.cc',
    'scrub_plan_test.cc', 'scrubber_test.cc', 'store_compression_test.cc', 'store_open_test.cc',
    'store_rewrite_test.cc', 'store_time_index_test.cc',
    include_directories: root, dependencies: [chunk_store, sim_file_system, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('disk_set', executable('disk_set_test',
    'disk_drain_test.cc', 'disk_set_test.cc',
    include_directories: root, dependencies: [chunk_store, sim_file_system, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest', priority: 1, timeout: 120)
test('explain_directory', executable('explain_directory_test',
    'explain_directory_test.cc',
    include_directories: root, dependencies: [chunk_store, sim_file_system, gtest, gmock], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('chunk_store_crash', executable('store_crash_test',
    'store_crash_test.cc', 'store_model.cc',
    include_directories: root, dependencies: [chunk_store, sim_file_system, gtest]),
  suite: 'unit', protocol: 'gtest', timeout: 120)
test('compressed_file', executable('compressed_file_test', 'compressed_file_test.cc',
    include_directories: root, dependencies: [chunk_store, gtest], override_options: unoptimized),
  suite: 'unit', protocol: 'gtest')
test('compressor', executable('compressor_test', '../compression/compressor_test.cc',
    '../compression/compression_throttle_test.cc',
    include_directories: root, dependencies: [chunk_store, chunkserver_engine, gtest, gmock], override_options: unoptimized),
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
