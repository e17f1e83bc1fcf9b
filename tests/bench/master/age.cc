// Gives a stopped cluster a history of daily rotations, for `./dev bench aged`. The master's state
// machine applies the operations of each rotation with past times, and the replicas are written in
// the chunkservers' format. Through running servers, a year of a fleet would take hours.
#include <CLI/CLI.hpp>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include "chunkserver/store/layout.h"
#include "chunkserver/store/sidecar.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"
#include "master/state/format.h"
#include "master/state/ops/namespace_state_machine.h"
#include "master/storage/rocksdb_tables.h"
#include "master/tables/overlay.h"
#include "master/tables/records.h"
#include "tests/bench/frame.h"
#include "tests/bench/must.h"

namespace appendfs::bench {
namespace {

constexpr uint64_t kDayNs = 24 * 3600 * 1'000'000'000ull;
constexpr uint64_t kLogsPerHost = 20;
constexpr uint64_t kLinesPerFile = 64;
constexpr std::string_view kLine = "an old line\n";

// Writes one sealed replica for each chunk. The chunkservers share its files through hard links.
class ReplicaWriter {
 public:
  ReplicaWriter(std::string cluster_uuid, std::vector<std::string> directories)
      : directories_(std::move(directories)) {
    for (uint64_t line = 0; line < kLinesPerFile; ++line) data_ += kLine;
    sidecar_.cluster_uuid = std::move(cluster_uuid);
    sidecar_.sealed = true;
    sidecar_.length = sidecar_.committed_length = data_.size();
    sidecar_.block_crc32c = {Crc32c(data_)};
    for (const std::string& directory : directories_)
      for (uint32_t i = 0; i < layout::kFanOut; ++i)
        std::filesystem::create_directories(layout::FanOutDirectory(directory, i));
  }

  const std::string& data() const { return data_; }

  void Write(const v1::ChunkRecord& record) {
    const v1::Chunk& chunk = record.chunk();
    sidecar_.identity = {ChunkHandle(chunk.handle()), InodeId(chunk.inode()), 0, chunk.capacity()};
    sidecar_.epoch = Epoch(chunk.epoch());
    sidecar_.mtime_ns = record.mtime_ns();
    Store(layout::DataPath, data_);
    Store(layout::SidecarPath, EncodeSidecar(sidecar_));
  }

 private:
  void Store(std::string (*path_of)(const std::string&, ChunkHandle), const std::string& content) {
    const std::string first = path_of(directories_.front(), sidecar_.identity.handle);
    if (std::ofstream file(first); !(file << content << std::flush))
      throw std::runtime_error(StrCat("cannot write ", first));
    for (size_t i = 1; i < directories_.size(); ++i)
      std::filesystem::create_hard_link(first, path_of(directories_[i], sidecar_.identity.handle));
  }

  const std::vector<std::string> directories_;
  std::string data_;
  Sidecar sidecar_;
};

class History {
 public:
  History(DurableTables& tables, ReplicaWriter& replicas, uint64_t start_ns)
      : tables_(tables), replicas_(replicas), changes_(std::in_place, &tables), now_ns_(start_ns) {}

  // Creates /logs/hostH/appN.log.
  void CreateLogs(uint64_t count) {
    v1::MetaOp open, rule, end;
    open.mutable_open_session()->set_description("history");
    client_ = Apply(open).id();
    const uint64_t top = Make(kRootInode.value(), "logs", v1::DIRECTORY);
    // With a rule from the start, the leader does not have to count all files for a later one.
    rule.mutable_set_expiry()->set_inode(top);
    rule.mutable_set_expiry()->mutable_rule();
    Apply(rule);
    uint64_t host = 0;
    for (uint64_t i = 0; i < count; ++i) {
      if (i % kLogsPerHost == 0) host = Make(top, StrCat("host", i / kLogsPerHost), v1::DIRECTORY);
      v1::RotateOp& log = *rotations_.emplace_back().mutable_rotate();
      log.set_parent(host);
      log.set_name(StrCat("app", i % kLogsPerHost, ".log"));
      log.set_inode(Make(host, log.name(), v1::REGULAR));
    }
    end.mutable_end_sessions()->add_client_ids(client_);
    Apply(end);
  }

  void PassDay(bool is_cold) {
    for (v1::MetaOp& rotation : rotations_) {
      now_ns_ += kDayNs / rotations_.size();
      AddChunk(rotation.rotate().inode(), is_cold);
      rotation.mutable_rotate()->set_inode(Apply(rotation).rotated().successor());
    }
    Must(tables_.Commit(*changes_));
    changes_.emplace(&tables_);
  }

 private:
  v1::MetaResult Apply(v1::MetaOp& op) {
    op.set_now_ns(now_ns_);
    v1::MetaResult result = Must(machine_.Apply(op, *changes_));
    if (result.has_error()) Must(FromProto(result.error()));
    return result;
  }

  uint64_t Make(uint64_t parent, const std::string& name, v1::FileType type) {
    v1::MetaOp op;
    v1::MakeNodeRequest& make = *op.mutable_make_node();
    make.mutable_mutation()->set_client_id(client_);
    make.mutable_mutation()->set_sequence(++sequence_);
    make.mutable_mutation()->set_answered_below(sequence_);
    make.set_parent(parent);
    make.set_name(name);
    make.set_type(type);
    make.set_mode(type == v1::DIRECTORY ? 0755 : 0644);
    return Apply(op).make_node().entry().attributes().inode();
  }

  void AddChunk(uint64_t inode, bool is_cold) {
    v1::MetaOp op;
    op.mutable_reserve_handles()->set_count(1);
    const uint64_t handle = Apply(op).id();
    v1::AllocateChunkOp& allocate = *op.mutable_allocate_chunk();
    allocate.set_inode(inode);
    allocate.set_handle(handle);
    allocate.set_capacity(kDefaultChunkBytes);
    for (const uint64_t server : {1, 2, 3}) allocate.add_members(server);
    allocate.set_primary_id(1);
    Apply(op);
    op.mutable_begin_recovery()->set_handle(handle);
    op.mutable_begin_recovery()->set_epoch(2);
    Apply(op);
    v1::SealChunkOp& seal = *op.mutable_seal_chunk();
    seal.set_handle(handle);
    seal.set_epoch(2);
    seal.set_length(replicas_.data().size());
    seal.set_crc32c(Crc32c(replicas_.data()));
    seal.set_mtime_ns(now_ns_);
    v1::ChunkRecord record = Apply(op).chunk();
    if (!is_cold) return replicas_.Write(record);
    // The leader expects no replicas of a cold chunk. No bucket has this object.
    v1::ArchiveObject& object = *record.add_objects();
    object.set_length(seal.length());
    object.set_crc32c(seal.crc32c());
    record.mutable_chunk()->set_tier(v1::TIER_COLD);
    PutChunk(*changes_, record);
  }

  DurableTables& tables_;
  ReplicaWriter& replicas_;
  std::optional<Overlay> changes_;
  NamespaceStateMachine machine_;
  std::vector<v1::MetaOp> rotations_;  // the next one of each log
  uint64_t now_ns_, client_ = 0, sequence_ = 0;
};

int AgeCluster(int argc, char** argv) {
  uint64_t logs = 0, days = 0;
  bool cold = false;
  std::string master;
  std::vector<std::string> chunkservers;
  CLI::App app("Adds rotated logs to a stopped cluster.");
  app.add_option("--logs", logs)->required()->check(CLI::PositiveNumber);
  app.add_option("--days", days)->required()->check(CLI::PositiveNumber);
  app.add_flag("--cold", cold, "Give replicas only to the chunks of the last day");
  app.add_option("master", master, "The master's data directory")->required();
  app.add_option("chunkservers", chunkservers, "Their data directories")->required()->expected(3);
  CLI11_PARSE(app, argc, argv);
  const auto tables = Must(OpenRocksDbTables(master));
  ReplicaWriter replicas(Must(ReadTablesId(*tables)).cluster_uuid, chunkservers);
  History history(*tables, replicas, SystemClock().WallNanos() - days * kDayNs - kDayNs / 24);
  history.CreateLogs(logs);
  for (uint64_t day = 0; day < days; ++day) history.PassDay(cold && day + 1 < days);
  return 0;
}

}  // namespace
}  // namespace appendfs::bench

int main(int argc, char** argv) {
  return appendfs::bench::RunBench("appendfs-age-cluster", appendfs::bench::AgeCluster, argc, argv);
}
