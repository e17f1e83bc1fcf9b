#include "tests/bench/fleet/metadata_filler.h"

#include <rocksdb/sst_file_writer.h>

#include <algorithm>
#include <filesystem>
#include <future>
#include <memory>
#include <stdexcept>
#include <utility>

#include "common/str_cat.h"
#include "master/state/ops/namespace_state_machine.h"
#include "master/storage/data_directory.h"
#include "master/storage/group_meta_log.h"
#include "master/storage/rocksdb_database.h"
#include "master/storage/rocksdb_status.h"
#include "master/storage/rocksdb_tables.h"
#include "master/tables/layout.h"
#include "master/tables/overlay.h"
#include "master/tables/records.h"
#include "tests/bench/must.h"

namespace appendfs::bench {
namespace {

constexpr uint64_t kChunksPerFile = 10'000;
constexpr uint64_t kSstBytes = 16 << 20;  // as a master writes them

v1::MetaResult ApplyOperation(const v1::MetaOp& op, Overlay& changes) {
  v1::MetaResult result = Must(NamespaceStateMachine().Apply(op, changes));
  if (result.has_error()) throw std::runtime_error(result.error().message());
  return result;
}

// Returns the id of a session for the creation of files.
uint64_t AddServersAndSettings(const FleetOptions& options, const FleetLayout& fleet,
                               std::span<const std::string> addresses, Overlay& changes) {
  v1::MetaOp op;
  for (size_t i = 0; i < addresses.size(); ++i) {
    op.mutable_add_server()->set_address(addresses[i]);
    op.mutable_add_server()->set_domain(fleet.DomainOf(ServerId(i + 1)));
    ApplyOperation(op, changes);
  }
  v1::FleetSettings& settings = *op.mutable_set_fleet()->mutable_settings();
  settings.set_balancing_off(true);  // its copies would count as healing
  settings.set_copy_bytes_per_second(options.repair_mib_per_second << 20);
  settings.set_scatter_width(options.scatter_width);
  for (uint64_t id : fleet.copysets().Encode()) settings.add_copysets(id);
  ApplyOperation(op, changes);
  op.mutable_open_session()->set_description("fill");
  return ApplyOperation(op, changes).id();
}

uint32_t ChunksOfFile(const FleetOptions& options, size_t file) {
  return static_cast<uint32_t>(std::min(kChunksPerFile, options.chunks - file * kChunksPerFile));
}

// Writes the rows of the chunk table or the handle table into SST files, as the operations that
// allocate and seal full chunks would. Returns the paths, which start with `prefix`.
std::vector<std::string> WriteRows(const RocksDbDatabase& database, Table table,
                                   const std::string& prefix, const FleetOptions& options,
                                   const FleetLayout& fleet, std::span<const InodeId> files) {
  rocksdb::SstFileWriter writer({}, database.db().GetOptions(database.family(table)));
  v1::ChunkRecord record;
  v1::Chunk& chunk = *record.mutable_chunk();
  chunk.set_epoch(1);
  chunk.set_state(v1::SEALED);
  chunk.set_length(kDefaultChunkBytes);
  chunk.set_capacity(kDefaultChunkBytes);
  chunk.set_crc32c(FleetLayout::kCrc32c);
  v1::HandleRecord location;
  const auto put = [&](InodeId inode, uint32_t index, uint64_t handle) {
    if (table == Table::kHandles) {
      location.set_inode(inode.value());
      location.set_index(index);
      return writer.Put(layout::IdKey(ChunkHandle(handle)), location.SerializeAsString());
    }
    chunk.set_inode(inode.value());
    chunk.set_handle(handle);
    chunk.set_index(index);
    chunk.set_base_offset(index * kDefaultChunkBytes);
    chunk.clear_replicas();
    for (ServerId server : fleet.HoldersOf(handle))
      chunk.add_replicas()->set_server_id(server.value());
    return writer.Put(layout::ChunkKey(inode, index), record.SerializeAsString());
  };
  std::vector<std::string> paths;
  for (size_t file = 0; file < files.size();) {
    Must(FromRocksDb(writer.Open(paths.emplace_back(StrCat(prefix, file))), prefix));
    for (; file < files.size() && writer.FileSize() < kSstBytes; ++file)
      for (uint32_t index = 0; index < ChunksOfFile(options, file); ++index)
        Must(FromRocksDb(put(files[file], index, 1 + file * kChunksPerFile + index), prefix));
    Must(FromRocksDb(writer.Finish(), prefix));
  }
  return paths;
}

void SetFileSizes(DurableTables& tables, const FleetOptions& options,
                  std::span<const InodeId> files) {
  Overlay changes(&tables);
  for (size_t file = 0; file < files.size(); ++file) {
    const uint32_t count = ChunksOfFile(options, file);
    v1::InodeRecord record = Must(GetInode(changes, files[file]));
    record.set_chunk_count(count);
    record.set_tail_handle(file * kChunksPerFile + count);
    record.set_tail_sealed(true);
    record.mutable_attributes()->set_sealed_bytes(count * kDefaultChunkBytes);
    PutInode(changes, record);
  }
  Must(tables.Commit(changes));
  Must(tables.Flush());
}

}  // namespace

void AddChunks(std::span<const std::string> directories, const FleetOptions& options,
               const FleetLayout& fleet, std::span<const InodeId> files) {
  std::vector<std::shared_ptr<RocksDbDatabase>> databases;
  for (const std::string& directory : directories) {
    const std::string tables = Must(FindTables(*MakePosixFileSystem(), directory)).directory;
    SetFileSizes(*Must(OpenUnloggedTables(tables)), options, files);
    databases.push_back(Must(RocksDbDatabase::Open(tables, RocksDbDatabase::Use::kUnlogged)));
  }
  const auto load = [&](Table table) {
    const std::string prefix = StrCat(directories[0], "-rows-", static_cast<int>(table), "-");
    const auto paths = WriteRows(*databases[0], table, prefix, options, fleet, files);
    for (const auto& database : databases)
      Must(FromRocksDb(database->db().IngestExternalFile(database->family(table), paths, {}),
                       prefix));
    for (const std::string& path : paths) std::filesystem::remove(path);
  };
  std::future<void> handles = std::async(std::launch::async, load, Table::kHandles);
  load(Table::kChunks);
  handles.get();
}

std::vector<InodeId> CreateMetadata(const std::string& directory, const FleetOptions& options,
                                    const FleetLayout& fleet,
                                    std::span<const std::string> addresses) {
  const std::shared_ptr<DurableTables> tables = Must(OpenRocksDbTables(directory));
  const SystemClock clock;
  NamespaceStateMachine machine;
  Must(OpenMetaLog(tables, machine, clock)).log->Stop();  // formats the tables
  Overlay setup(tables.get());
  const uint64_t client = AddServersAndSettings(options, fleet, addresses, setup);
  Must(TakeNumbers(setup, layout::kNextHandleKey, options.chunks));
  std::vector<InodeId> files;
  for (uint64_t made = 0, sequence = 1; made < options.chunks; made += kChunksPerFile, ++sequence) {
    v1::MetaOp op;
    op.set_now_ns(clock.WallNanos());
    v1::MakeNodeRequest& make = *op.mutable_make_node();
    make.mutable_mutation()->set_client_id(client);
    make.mutable_mutation()->set_sequence(sequence);
    make.mutable_mutation()->set_answered_below(sequence);
    make.set_parent(kRootInode.value());
    make.set_name(StrCat("old-", sequence));
    make.set_type(v1::REGULAR);
    make.set_mode(0644);
    files.emplace_back(ApplyOperation(op, setup).make_node().entry().attributes().inode());
  }
  Must(tables->Commit(setup));
  Must(tables->Flush());
  return files;
}

}  // namespace appendfs::bench
