#include "tests/bench/fleet/metadata_filler.h"

#include <algorithm>
#include <memory>
#include <stdexcept>
#include <utility>

#include "common/str_cat.h"
#include "master/state/ops/namespace_state_machine.h"
#include "master/storage/group_meta_log.h"
#include "master/storage/rocksdb_tables.h"
#include "master/tables/layout.h"
#include "master/tables/overlay.h"
#include "master/tables/records.h"
#include "tests/bench/must.h"

namespace appendfs::bench {
namespace {

constexpr uint64_t kChunksPerFile = 10'000;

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

// Writes the records of full, sealed chunks, as the operations that allocate and seal them would.
void AddChunks(InodeId inode, uint64_t count, const FleetLayout& fleet, Overlay& changes) {
  const uint64_t first = Must(TakeNumbers(changes, layout::kNextHandleKey, count));
  v1::ChunkRecord record;
  v1::Chunk& chunk = *record.mutable_chunk();
  chunk.set_inode(inode.value());
  chunk.set_epoch(1);
  chunk.set_state(v1::SEALED);
  chunk.set_length(kDefaultChunkBytes);
  chunk.set_capacity(kDefaultChunkBytes);
  chunk.set_crc32c(FleetLayout::kCrc32c);
  v1::HandleRecord location;
  location.set_inode(inode.value());
  for (uint32_t index = 0; index < count; ++index) {
    chunk.set_handle(first + index);
    chunk.set_index(index);
    chunk.set_base_offset(index * kDefaultChunkBytes);
    chunk.clear_replicas();
    for (ServerId server : fleet.HoldersOf(chunk.handle()))
      chunk.add_replicas()->set_server_id(server.value());
    PutChunk(changes, record);
    location.set_index(index);
    PutRecord(changes, Table::kHandles, layout::IdKey(ChunkHandle(chunk.handle())), location);
  }
  v1::InodeRecord file = Must(GetInode(changes, inode));
  file.set_chunk_count(static_cast<uint32_t>(count));
  file.set_tail_handle(chunk.handle());
  file.set_tail_sealed(true);
  file.mutable_attributes()->set_sealed_bytes(count * kDefaultChunkBytes);
  PutInode(changes, file);
}

}  // namespace

void FillMetadata(const std::string& directory, const FleetOptions& options,
                  const FleetLayout& fleet, std::span<const std::string> addresses) {
  const std::shared_ptr<DurableTables> tables = Must(OpenRocksDbTables(directory));
  const SystemClock clock;
  NamespaceStateMachine machine;
  Must(OpenMetaLog(tables, machine, clock)).log->Stop();  // formats the tables
  Overlay setup(tables.get());
  const uint64_t client = AddServersAndSettings(options, fleet, addresses, setup);
  Must(tables->Commit(setup));
  for (uint64_t made = 0, sequence = 1; made < options.chunks; made += kChunksPerFile, ++sequence) {
    Overlay changes(tables.get());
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
    const InodeId inode(ApplyOperation(op, changes).make_node().entry().attributes().inode());
    AddChunks(inode, std::min(kChunksPerFile, options.chunks - made), fleet, changes);
    Must(tables->Commit(changes));
  }
  Must(tables->Flush());
}

}  // namespace appendfs::bench
