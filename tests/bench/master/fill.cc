// Creates the metadata of a cluster with many empty files, in a new data directory that a master
// can start from. Creating that many through a mount would take minutes. It can also add one file
// of many chunks, which no chunkserver has.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <memory>
#include <random>
#include <string>
#include <utility>

#include "absl/synchronization/blocking_counter.h"
#include "common/str_cat.h"
#include "master/state/chunk_objects.h"
#include "master/state/ops/namespace_state_machine.h"
#include "master/storage/group_meta_log.h"
#include "master/storage/rocksdb_tables.h"
#include "master/tables/layout.h"
#include "master/tables/overlay.h"
#include "master/tables/records.h"
#include "tests/bench/frame.h"
#include "tests/bench/meter.h"
#include "tests/bench/must.h"

namespace appendfs::bench {
namespace {

constexpr uint64_t kFilesPerDirectory = 1000;

class Filler {
 public:
  explicit Filler(MetaLog& log) : log_(log) {
    v1::MetaOp op;
    op.mutable_open_session()->set_description("fill");
    client_ = Propose(std::move(op)).id();
  }

  InodeId MakeFile(const std::string& name) {
    const v1::MetaResult made = Propose(Make(kRootInode.value(), name, v1::REGULAR));
    return InodeId(made.make_node().entry().attributes().inode());
  }

  void Fill(uint64_t files) {
    for (uint64_t made = 0; made < files; made += kFilesPerDirectory) {
      const std::string name = StrCat("files-", made / kFilesPerDirectory);
      const uint64_t directory = Propose(Make(kRootInode.value(), name, v1::DIRECTORY))
                                     .make_node()
                                     .entry()
                                     .attributes()
                                     .inode();
      MakeFiles(directory, made, std::min(made + kFilesPerDirectory, files));
    }
    v1::MetaOp op;
    op.mutable_end_sessions()->add_client_ids(client_);
    Propose(std::move(op));
  }

 private:
  // Proposes the files together, so that they form one group in the log.
  void MakeFiles(uint64_t directory, uint64_t first, uint64_t end) {
    absl::BlockingCounter in_flight(static_cast<int>(end - first));
    for (uint64_t file = first; file < end; ++file)
      log_.Propose(Make(directory, StrCat(file), v1::REGULAR),
                   [&in_flight](const absl::StatusOr<v1::MetaResult>& result) {
                     Must(result);
                     in_flight.DecrementCount();
                   });
    in_flight.Wait();
    answered_ = sequence_;
  }
  v1::MetaOp Make(uint64_t parent, const std::string& name, v1::FileType type) {
    v1::MetaOp op;
    op.set_now_ns(5);
    v1::MakeNodeRequest& make = *op.mutable_make_node();
    make.mutable_mutation()->set_client_id(client_);
    make.mutable_mutation()->set_sequence(++sequence_);
    make.mutable_mutation()->set_answered_below(answered_ + 1);
    make.set_parent(parent);
    make.set_name(name);
    make.set_type(type);
    make.set_mode(type == v1::DIRECTORY ? 0755 : 0644);
    return op;
  }
  v1::MetaResult Propose(v1::MetaOp op) {
    v1::MetaResult made;
    absl::BlockingCounter in_flight(1);
    log_.Propose(std::move(op), [&](absl::StatusOr<v1::MetaResult> result) {
      made = Must(std::move(result));
      in_flight.DecrementCount();
    });
    in_flight.Wait();
    return made;
  }

  MetaLog& log_;
  uint64_t client_ = 0, sequence_ = 0, answered_ = 0;
};

// The caller must write `file`.
void AddSealedChunk(Overlay& changes, v1::ChunkRecord& record, v1::InodeRecord& file) {
  v1::Chunk& chunk = *record.mutable_chunk();
  chunk.set_inode(file.attributes().inode());
  chunk.set_epoch(2);
  chunk.set_handle(Must(TakeNumbers(changes, layout::kNextHandleKey, 1)));
  chunk.set_index(file.chunk_count());
  chunk.set_base_offset(file.attributes().sealed_bytes());
  PutChunk(changes, record);
  v1::HandleRecord location;
  location.set_inode(chunk.inode());
  location.set_index(chunk.index());
  PutRecord(changes, Table::kHandles, layout::IdKey(ChunkHandle(chunk.handle())), location);
  file.set_chunk_count(chunk.index() + 1);
  file.mutable_attributes()->set_sealed_bytes(chunk.base_offset() + chunk.length());
  file.set_tail_handle(chunk.handle());
  file.set_tail_sealed(true);
}

// Gives an empty file `count` full sealed chunks. The rows are written directly, because the three
// operations that make a chunk would take minutes for a million.
void AddChunks(DurableTables& tables, InodeId inode, uint32_t count) {
  constexpr uint32_t kChunksPerCommit = 10'000;
  v1::InodeRecord file = Must(GetInode(tables, inode));
  v1::ChunkRecord record;
  v1::Chunk& chunk = *record.mutable_chunk();
  chunk.set_state(v1::SEALED);
  chunk.set_length(kDefaultChunkBytes);
  chunk.set_capacity(kDefaultChunkBytes);
  for (uint64_t server : {1, 2, 3}) chunk.add_replicas()->set_server_id(server);
  while (file.chunk_count() < count) {
    Overlay changes(&tables);
    for (uint32_t i = 0; i < kChunksPerCommit && file.chunk_count() < count; ++i) {
      AddSealedChunk(changes, record, file);
    }
    PutInode(changes, file);
    Must(tables.Commit(changes));
  }
}

// Gives each empty file one cold chunk. No bucket has its object.
void AddColdChunks(DurableTables& tables) {
  constexpr uint64_t kFilesPerCommit = 10'000;
  std::mt19937_64 random(1);  // so that a catalogue compresses no better than a real one
  const uint64_t end = Must(GetNumber(tables, layout::kNextInodeKey));
  for (uint64_t first = 1; first < end; first += kFilesPerCommit) {
    Overlay changes(&tables);
    for (uint64_t inode = first; inode < std::min(end, first + kFilesPerCommit); ++inode) {
      v1::InodeRecord file = Must(GetInode(tables, InodeId(inode)));
      if (file.attributes().type() != v1::REGULAR || file.chunk_count() > 0) continue;
      v1::ChunkRecord record;
      v1::ArchiveObject& object = *record.add_objects();
      object.set_length(1 + random() % kDefaultChunkBytes);
      object.set_crc32c(static_cast<uint32_t>(random()));
      object.set_stored_bytes(object.length() / 7);
      object.set_id(random());
      SealAtArchivedLength(record);
      record.mutable_chunk()->set_tier(v1::TIER_COLD);
      AddSealedChunk(changes, record, file);
      PutInode(changes, file);
    }
    Must(tables.Commit(changes));
  }
}

int Main(int argc, char** argv) {
  uint64_t files = 1'000'000;
  uint32_t chunks = 0;
  bool cold = false;
  std::string directory;
  CLI::App app("Makes the metadata of a cluster with many empty files.");
  app.add_option("--files", files, "How many")->capture_default_str();
  app.add_option("--chunks", chunks, "Also make the file /large with this many chunks");
  app.add_flag("--cold", cold, "Give each file a cold chunk");
  app.add_option("directory", directory, "For appendfs-master --data-dir")->required();
  CLI11_PARSE(app, argc, argv);
  const double began = NowSeconds();
  const SystemClock clock;
  NamespaceStateMachine machine;
  const std::shared_ptr<DurableTables> tables = Must(OpenRocksDbTables(directory));
  const OpenedMetaLog opened = Must(OpenMetaLog(tables, machine, clock));
  Filler filler(*opened.log);
  const InodeId large = chunks > 0 ? filler.MakeFile("large") : InodeId();
  filler.Fill(files);
  opened.log->Stop();
  if (large) AddChunks(*tables, large, chunks);
  if (cold) AddColdChunks(*tables);
  std::printf("%lu files made within %.0f s\n", static_cast<unsigned long>(files),
              NowSeconds() - began);
  return 0;
}

}  // namespace
}  // namespace appendfs::bench

int main(int argc, char** argv) {
  return appendfs::bench::RunBench("appendfs-fill-master", appendfs::bench::Main, argc, argv);
}
