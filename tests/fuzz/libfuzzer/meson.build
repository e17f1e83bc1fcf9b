# The libFuzzer program. Instrumenting the product's libraries would take several times as long, so
# only the sources listed here are instrumented. The normal build checks that they exist.
fuzzed_sources = files(
  '../../../chunkserver/core/dedup_table.cc',
  '../../../chunkserver/search/chunk_scan.cc',
  '../../../chunkserver/search/line_searcher.cc',
  '../../../chunkserver/search/replica_search.cc',
  '../../../chunkserver/search/word_table.cc',
  '../../../chunkserver/search/word_bits.cc',
  '../../../chunkserver/search/word_query.cc',
  '../../../chunkserver/search/chunk_words.cc',
  '../../../chunkserver/search/chunk_sifter.cc',
  '../../../chunkserver/search/index_segment.cc',
  '../../../chunkserver/search/word_index.cc',
  '../../../chunkserver/store/block_checksums.cc',
  '../../../chunkserver/store/compressed/compressed_file.cc',
  '../../../chunkserver/store/compressed/frame_cache.cc',
  '../../../chunkserver/store/compressed/frame_reader.cc',
  '../../../chunkserver/store/compressed/frame_table.cc',
  '../../../chunkserver/store/compressed/zstd_frames.cc',
  '../../../chunkserver/store/directory_files.cc',
  '../../../chunkserver/store/journal/apply_plan.cc',
  '../../../chunkserver/store/journal/group.cc',
  '../../../chunkserver/store/journal/journal.cc',
  '../../../chunkserver/store/journal/read_plan.cc',
  '../../../chunkserver/store/journal/record.cc',
  '../../../chunkserver/store/journal/recovery.cc',
  '../../../chunkserver/store/journal/replica_loader.cc',
  '../../../chunkserver/store/journal/stored_replica.cc',
  '../../../chunkserver/store/journal/unapplied_tail.cc',
  '../../../chunkserver/store/layout.cc',
  '../../../chunkserver/store/manifest.cc',
  '../../../chunkserver/store/position_file.cc',
  '../../../chunkserver/store/sidecar.cc',
  '../../../client/offline/offline_format.cc',
  '../../../client/offline/pending_paths.cc',
  '../../../client/search/directory_plan.cc',
  '../../../client/search/entry_completion.cc',
  '../../../client/search/file_planner.cc',
  '../../../client/search/file_sifter.cc',
  '../../../client/search/planned_file.cc',
  '../../../client/spool/journal.cc',
  '../../../client/spool/journal_format.cc',
  '../../../client/spool/dead_letter_files.cc',
  '../../../client/spool/spool_core.cc',
  '../../../client/spool/spool_identity.cc',
  '../../../client/spool/spooled_paths.cc',
  '../../../common/config/config_file.cc',
  '../../../common/config/config_syntax.cc',
  '../../../common/config/saved_clusters.cc',
  '../../../common/escape.cc',
  '../../../common/link/frame.cc',
  '../../../common/os/file_system.cc',
  '../../../common/os/mount_table.cc',
  '../../../common/os/small_input.cc',
  '../../../common/os/aligned_memory.cc',
  '../../../common/s3/bucket_config.cc',
  '../../../common/s3/responses.cc',
  '../../../common/s3/xml_elements.cc',
  '../../../common/search/line_finder.cc',
  '../../../common/search/line_pattern.cc',
  '../../../common/security/certificate.cc',
  '../../../common/security/grant.cc',
  '../../../common/security/identity.cc',
  '../../../common/security/identity_file.cc',
  '../../../common/security/join_token.cc',
  '../../../common/security/pem.cc',
  '../../../common/security/subject.cc',
  '../../../common/status.cc',
  '../../../common/utf8.cc',
  '../../../common/util/address.cc',
  '../../../common/util/crc32c.cc',
  '../../../common/util/failure_domain.cc',
  '../../../common/util/suggest.cc',
  '../../../common/util/units.cc',
  '../../../master/state/format.cc',
  '../../../master/state/log_listing.cc',
  '../../../master/state/lost_names.cc',
  '../../../master/state/ops/trash_table.cc',
  '../../../master/state/quotas.cc',
  '../../../master/state/search_plan.cc',
  '../../../master/state/search_summaries.cc',
  '../../../master/state/sift_planner.cc',
  '../../../master/state/summary_reader.cc',
  '../../../master/storage/backup_file.cc',
  '../../../master/storage/check_tables.cc',
  '../../../master/storage/wal_scan.cc',
  '../../../master/storage/restore.cc',
  '../../../master/tables/layout.cc',
  '../../../master/tables/overlay.cc',
  '../../../master/tables/records.cc',
  '../../../master/tables/table_names.cc')

if not get_option('fuzz')
  subdir_done()
endif

# Whatever else they include is compiled without coverage and UBSan. It needs ASan, because that
# changes the layout of Abseil's containers.
needed = run_command(find_program('python3'), files('supporting_sources.py'),
  meson.project_source_root(), fuzz_targets, client_fuzz_targets, fuzzed_sources,
  check: true).stdout().split()
supporting_sources = []
foreach path : needed
  if path.endswith('.cc')
    supporting_sources += files(meson.project_source_root() / path)
  endif
endforeach
foreach generated : message_sources
  proto = 'proto' / generated[1].full_path().split('/')[-1].replace('.pb.cc', '.proto')
  if proto in needed
    supporting_sources += generated[1]
  endif
endforeach

fuzz_dependencies = [absl, asio, bzip2, cli11, dependency('expat'), glog, isal, lz4, lzma, openssl,
  protobuf, re2, threads, zlib, zstd]
# The linker drops the functions that no target calls, and with them their undefined references.
droppable = ['-ffunction-sections', '-fdata-sections']
supporting_lib = static_library('fuzz_support', supporting_sources, message_headers,
  include_directories: root, dependencies: fuzz_dependencies,
  cpp_args: [droppable, version_define, '-fsanitize=address'],
  override_options: ['unity=off', 'optimization=0'])

sanitizers = ['-fsanitize=fuzzer,address,undefined', '-fno-sanitize-recover=all']
# Without unity: sources of different libraries use the same names in unnamed namespaces.
executable('appendfs-fuzz', 'main.cc', fuzz_targets, client_fuzz_targets, fuzzed_sources,
  message_headers, include_directories: root, dependencies: fuzz_dependencies, link_with: supporting_lib,
  cpp_pch: 'pch/common.h',
  cpp_args: [sanitizers, droppable, '-gline-tables-only', '-D_GLIBCXX_ASSERTIONS'],
  link_args: [sanitizers, '-Wl,--gc-sections', '-Wl,-z,start-stop-gc'],
  override_options: ['unity=off', 'optimization=1'])
