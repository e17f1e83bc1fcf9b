// A randomized crash test. It makes random changes to several chunks, injects power failures and
// kills at random operations (during group commits, checkpoints, segment reuse, imports,
// erasures, compressions, removals and startup), and compares the result with a model. It prints
// the seed on failure. APPENDFS_SEED=n replays one seed, and APPENDFS_SEEDS=n runs n seeds.

#include <glog/logging.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <memory>
#include <optional>
#include <vector>

#include "chunkserver/store/core/import.h"
#include "chunkserver/store/core/store_core.h"
#include "chunkserver/store/layout.h"
#include "common/str_cat.h"
#include "tests/chunkserver/store/compress_replica.h"
#include "tests/chunkserver/store/store_model.h"
#include "tests/chunkserver/store/store_test_util.h"
#include "tests/sim/sim_file_system.h"

namespace appendfs {
namespace {

class CrashRun {
 public:
  explicit CrashRun(uint64_t seed) : random_(seed) {
    options_.segment_bytes = 128 << 10;
    options_.max_journal_bytes = 1 << 20;
    options_.max_group_bytes = 64 << 10;
    options_.reserved_bytes = 0;
    options_.max_unapplied_bytes = 96 << 10;
    options_.in_place_bytes = std::array{100, 10000, 1 << 20}[random_() % 3];
    options_.checkpoint_step = 1 + random_() % 5;
    (void)fs_.MakeDirectory("/s");
    (void)fs_.SyncDirectory("/");
  }

  // Returns a description of the first problem, or an empty string on success.
  std::string Run(int steps) {
    std::string problem = Start();
    for (int i = 0; i < steps && problem.empty(); ++i) {
      // Simulate a full thin-provisioned disk, detected by a sync or by an earlier writeback.
      if (Chance(20)) fs_.FailSyncAfter(1 + random_() % 20, ENOSPC);
      if (Chance(20)) fs_.FailWriteBackAfter(1 + random_() % 20, random_());
      if (!armed_ && Chance(12)) {
        fs_.FailPowerAfter(1 + random_() % (Chance(3) ? 400 : 25));
        armed_ = true;
      }
      problem = Step();
      if (problem.empty() && fs_.power_is_off()) problem = CrashAndStart();
      if (!problem.empty()) problem = StrCat("step ", i, ": ", problem);
    }
    return problem;
  }
  int crashes() const { return crashes_; }

 private:
  bool Chance(uint64_t one_in) { return random_() % one_in == 0; }
  ChunkHandle AnyHandle() { return ChunkHandle(1 + random_() % 5); }

  std::string Start() {
    for (;;) {
      auto core = StoreCore::Open(fs_, clock_, "/s/dir", options_);
      if (core.ok()) {
        core_ = *std::move(core);
        // No chunk file is open, so these writeback errors go unreported.
        if (Chance(3)) LoseWriteBacks();
        return "";
      }
      if (!fs_.power_is_off()) return StrCat("open: ", core.status().ToString().c_str());
      Crash();
    }
  }

  void LoseWriteBacks() {
    for (uint64_t handle = 1; handle <= 5; ++handle)
      (void)fs_.LoseWriteBack(layout::DataPath("/s/dir", ChunkHandle(handle)));
  }

  void Crash() {
    core_ = nullptr;
    if (Chance(3))
      fs_.Kill();  // the state recovered at startup must be durable
    else
      fs_.Crash(random_());
    ++crashes_;
    armed_ = false;
    if (Chance(3)) {  // fail again during startup
      fs_.FailPowerAfter(1 + random_() % 20);
      armed_ = true;
    }
  }

  std::string CrashAndStart() {
    Crash();
    if (std::string problem = Start(); !problem.empty()) return problem;
    const std::string problem = CheckStarted();
    return fs_.power_is_off() ? CrashAndStart() : problem;
  }

  // Checks that all acknowledged changes are present, plus at most one of the groups that failed
  // since the last successful write.
  std::string CheckStarted() {
    std::string problem = CheckAgainst(model_);
    std::vector<StoreModel> others;
    if (after_import_) others.push_back(*after_import_);
    for (const std::vector<StoreChange>& group : failed_) {
      std::vector<StoreModel> both{model_};
      if (after_import_) both.push_back(*after_import_);
      for (StoreModel& with_group : both) {
        for (const StoreChange& change : group) with_group.Apply(change);
        others.push_back(std::move(with_group));
      }
    }
    for (const StoreModel& other : others) {
      if (problem.empty() || fs_.power_is_off()) break;
      const std::string with_it = CheckAgainst(other);
      if (fs_.power_is_off()) break;
      if (with_it.empty()) model_ = other;
      problem = with_it.empty() ? "" : StrCat(problem, "; or ", with_it);
    }
    if (fs_.power_is_off()) return "";
    after_import_.reset();
    failed_.clear();
    if (problem.empty()) model_.TakeCommitted(States());
    return problem;
  }

  std::map<ChunkHandle, ReplicaState> States() {
    std::map<ChunkHandle, ReplicaState> states;
    for (const ReplicaState& state : core_->List(ChunkHandle(), 100))
      states[state.identity.handle] = *core_->State(state.identity.handle);
    return states;
  }

  std::string CheckAgainst(const StoreModel& model) {
    auto states = States();
    std::map<ChunkHandle, std::string> bytes;
    for (const auto& [handle, state] : states) {
      if (state.damaged) continue;
      auto read = core_->Read(handle, 0, 1 << 30, /*committed_only=*/false);
      if (HasReason(read.status(), v1::NOT_READY)) {  // unsynced data was lost
        if (std::string problem = FreeSpace(); !problem.empty()) return problem;
        if (fs_.power_is_off()) return "";
        read = core_->Read(handle, 0, 1 << 30, /*committed_only=*/false);
      }
      if (!read.ok()) return StrCat("chunk ", handle, ": ", read.status().ToString().c_str());
      if (read->crc32c != Crc32c(read->payload.view())) return "a read's checksum is wrong";
      bytes[handle] = std::string(read->payload.view());
      auto prefix = core_->PrefixCrc32c(handle, read->payload.size());
      if (!prefix.ok() || *prefix != read->crc32c) return "the whole checksum is wrong";
    }
    return model.Compare(states, bytes);
  }

  std::string Step() {
    switch (random_() % 20) {
      case 0:
      case 1:
      case 2:
      case 3:
      case 4:
      case 5: return RunGroup();
      case 6:
      case 7: return Commit();
      case 8: return Outcome(core_->Apply(Chance(2) ? 1 : 5000));
      case 9: return Outcome(core_->Checkpoint());
      case 10: return Outcome(core_->RemoveDeleted([this] { return Chance(2); }));
      case 11: return Outcome(core_->MarkIdle());
      case 12: return Import();
      case 13: return ReadSome();
      case 14: return Chance(4) ? CheckAgainst(model_) : "";
      case 15: return Compress();
      case 16: core_->BeginErasure(); return "";
      case 17:
      case 18: return Outcome(core_->ContinueErasure().status());
      default: return Chance(4) ? Close() : "";
    }
  }

  static bool IsFull(const absl::Status& status) {
    return HasReason(status, v1::NO_SPACE) || HasReason(status, v1::NOT_READY);
  }

  // Errors are acceptable only after a power failure or on a full disk.
  std::string Outcome(const absl::Status& status) {
    if (status.ok() || fs_.power_is_off()) return "";
    return IsFull(status) ? FreeSpace() : status.ToString();
  }

  // Retries checkpoints until all data that was waiting for space has been written.
  std::string FreeSpace() {
    absl::Status status;
    for (int i = 0; i < 4; ++i) {
      status = core_->Checkpoint();
      if (status.ok() || fs_.power_is_off()) return "";
      if (!IsFull(status)) break;
      (void)core_->MarkIdle();  // as the idle commit thread would
    }
    return StrCat("no checkpoint succeeds: ", status.ToString().c_str());
  }

  std::string Close() {
    if (Chance(2)) {
      if (std::string problem = Outcome(core_->Checkpoint()); !problem.empty()) return problem;
      if (fs_.power_is_off()) return "";
    }
    core_ = nullptr;  // kill the process; its writes stay in the page cache
    if (std::string problem = Start(); !problem.empty()) return problem;
    return CheckStarted();
  }

  std::string Commit() {
    ChunkHandle handle = AnyHandle();
    const StoreModel::Replica* replica = model_.Find(handle);
    if (!replica) return "";
    uint64_t length = random_() % (replica->bytes.size() + 1);
    if (Chance(2)) length = replica->bytes.size();
    core_->SetCommitted(handle, length);
    model_.SetCommitted(handle, length);
    return "";
  }

  StoreChange AnyChange(const StoreModel& now) {
    ChunkHandle handle = AnyHandle();
    const StoreModel::Replica* replica = now.Find(handle);
    if (!replica || Chance(40)) {
      CreateReplica create = MakeCreate(handle, Epoch(1 + Chance(3)), 300 << 10);
      if (Chance(2)) {
        auto* client = create.dedup_table.add_clients();
        client->set_client_id(77);
        client->add_outcomes()->set_sequence(5);
      }
      return create;
    }
    if (Chance(60) || (replica->bytes.size() > (250 << 10) && Chance(3)))
      return DeleteReplica{handle};
    if (Chance(12)) return FenceReplica{handle, Epoch(replica->epoch.value() + random_() % 3 - 1)};
    if (Chance(12)) {
      ConformReplica conform;
      conform.handle = handle;
      conform.epoch = Epoch(replica->epoch.value() + random_() % 3 - Chance(8));
      conform.length = Chance(3) ? replica->bytes.size() : random_() % (replica->bytes.size() + 2);
      conform.seal = Chance(4);
      conform.mtime_ns = random_() % 1000;
      conform.dedup_table = ToProto(*replica);
      if (Chance(2)) conform.dedup_table.clear_clients();
      return conform;
    }
    ClientId client(random_() % 4);
    Sequence sequence(++sequence_);
    uint64_t length = Chance(4) ? 1 + random_() % 40000 : 1 + random_() % 300;
    return MakeAppend(handle, replica->bytes.size() + Chance(30), RandomBytes(random_(), length),
                      client, sequence, Epoch(replica->epoch.value() + Chance(30)));
  }

  // Submits random changes and commits them.
  std::string RunGroup() {
    StoreModel next = model_;
    std::map<uint64_t, bool> expected;
    std::map<uint64_t, StoreChange> changes;
    for (uint64_t n = 1 + random_() % 6; n > 0; --n) {
      StoreChange change = AnyChange(next);
      expected[++token_] = next.Apply(change);
      changes[token_] = change;
      core_->Submit(std::move(change), token_);
    }
    for (int round = 0; core_->HasQueued(); ++round) {
      if (round > 100) return "no group gets through";
      if (core_->WantsSegment()) {
        std::string problem = Outcome(core_->MakeSegment());
        if (!problem.empty() || fs_.power_is_off()) return problem;
      }
      auto group = core_->PrepareGroup();
      if (!group) {
        // The changes are waiting for memory or for a segment.
        std::string problem = Outcome(core_->Apply(1));
        if (problem.empty()) problem = Outcome(core_->Checkpoint());
        if (!problem.empty() || fs_.power_is_off()) return problem;
        continue;
      }
      absl::Status committed = core_->CommitGroup(*group);
      // Simulate the background thread running between commit and completion.
      if (committed.ok() && !armed_ && Chance(8)) {
        const absl::Status status = Chance(3)   ? core_->ContinueErasure().status()
                                    : Chance(2) ? core_->Apply(1)
                                                : core_->Checkpoint();
        if (!status.ok() && !IsFull(status)) return status.ToString();
      }
      std::vector<StoreChange> taken;
      for (const auto& change : group->changes)
        if (!change.internal && change.status.ok()) taken.push_back(changes.at(change.token));
      StoreModel after = model_;
      for (const StoreChange& change : taken) after.Apply(change);
      const bool is_written = std::any_of(group->changes.begin(), group->changes.end(),
                                          [](const auto& change) { return change.journaled; });
      auto completions = core_->CompleteGroup(std::move(group), committed);
      if (!committed.ok()) {
        failed_.push_back(std::move(taken));  // in doubt: applied entirely or not at all
        core_->RefuseQueued(committed);
        return Outcome(committed);
      }
      if (is_written) failed_.clear();
      if (fs_.power_is_off()) return "";  // the group did not need the disk
      const bool full = std::any_of(completions.begin(), completions.end(),
                                    [](const auto& done) { return IsFull(done.status); });
      model_ = std::move(after);
      if (full) {  // an in-place append, and those after it, found no space
        core_->RefuseQueued(MakeError(v1::NO_SPACE, ""));
        return FreeSpace();
      }
      for (const StoreCompletion& completion : completions)
        if (completion.status.ok() != expected.at(completion.token))
          return StrCat("change ", changes.at(completion.token).index(), " of chunk ",
                        completion.handle, ": ", completion.status.ToString().c_str());
    }
    return "";
  }

  std::string Import() {
    ChunkHandle handle = AnyHandle();
    if (model_.Find(handle) || !Chance(3)) return "";
    StoreModel::Replica replica;
    replica.identity = {
        .handle = handle, .inode = InodeId(9), .base_offset = 5, .capacity = 1 << 20};
    replica.epoch = Epoch(7);
    replica.bytes = RandomBytes(random_(), random_() % 150000);
    replica.sealed = Chance(2) || core_->WasDeleted(handle);
    replica.committed = replica.sealed ? replica.bytes.size() : 0;
    replica.mtime_ns = 99;
    replica.dedup_table[4].emplace_back(3, 5, 10, 99);
    auto import =
        ReplicaImport::Begin(*core_, replica.identity, replica.epoch,
                             [](absl::AnyInvocable<absl::Status()> task) { return task(); });
    if (!import.ok()) return Outcome(import.status());
    for (size_t at = 0; at < replica.bytes.size();) {
      std::string_view part = std::string_view(replica.bytes).substr(at, 1 + random_() % 70000);
      if (absl::Status status = (*import)->Write(part); !status.ok()) return Outcome(status);
      at += part.size();
    }
    if (Chance(4)) return "";  // abandon the import
    StoreModel after = model_;
    after.Import(replica);
    absl::Status status = (*import)->Finish(replica.bytes.size(), Crc32c(replica.bytes),
                                            replica.mtime_ns, ToProto(replica), replica.sealed);
    if (status.ok()) {
      model_ = after;
      return "";
    }
    after_import_ = after;
    std::string problem = Outcome(status);
    if (!fs_.power_is_off()) after_import_.reset();
    return problem;
  }

  std::string Compress() {
    const ChunkHandle handle = AnyHandle();
    const StoreModel::Replica* replica = model_.Find(handle);
    if (!replica) return "";
    const absl::Status status =
        CompressReplica(*core_, handle, replica->bytes, 1 + random_() % 100000);
    const absl::StatusOr<ReplicaState> state = core_->State(handle);
    if (!HasReason(status, v1::INVALID)) return Outcome(status);
    const bool can_be = replica->sealed && !replica->bytes.empty() && state->stored_bytes == 0;
    return can_be ? status.ToString() : "";
  }

  std::string ReadSome() {
    ChunkHandle handle = AnyHandle();
    const StoreModel::Replica* replica = model_.Find(handle);
    if (!replica) return "";
    const bool committed_only = Chance(2);
    uint64_t offset = random_() % (replica->bytes.size() + 1);
    auto length = static_cast<uint32_t>(random_() % 100000);
    auto read = core_->Read(handle, offset, length, committed_only);
    if (!read.ok()) return Outcome(read.status());
    const uint64_t end = committed_only
                             ? std::min<uint64_t>(replica->committed, replica->bytes.size())
                             : replica->bytes.size();
    std::string expected =
        offset < end ? replica->bytes.substr(offset, std::min<uint64_t>(length, end - offset)) : "";
    if (read->payload.view() != expected)
      return StrCat("chunk ", handle, ": read of ", length, " at ", offset, " gives other bytes");
    if (read->crc32c != Crc32c(expected)) return "a read's checksum is wrong";
    return "";
  }

  std::mt19937_64 random_;
  SimFileSystem fs_;
  SystemClock clock_;
  StoreOptions options_;
  std::unique_ptr<StoreCore> core_;
  StoreModel model_;
  std::vector<std::vector<StoreChange>> failed_;  // failed since the last successful write
  // The state if the import in progress at the crash succeeded.
  std::optional<StoreModel> after_import_;
  bool armed_ = false;
  uint64_t token_ = 0, sequence_ = 0;
  int crashes_ = 0;
};

TEST(StoreCrash, RandomChangesAndPowerFailures_NothingAcknowledgedIsLost) {
  const char* one = std::getenv("APPENDFS_SEED");
  const char* many = std::getenv("APPENDFS_SEEDS");
  const uint64_t first = one ? std::strtoull(one, nullptr, 10) : 1;
  const uint64_t count = one ? 1 : many ? std::strtoull(many, nullptr, 10) : 200;
  FLAGS_minloglevel = google::GLOG_FATAL;  // every power failure logs an error
  int crashes = 0;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    CrashRun run(seed);
    std::string problem = run.Run(300);
    ASSERT_EQ(problem, "") << "replay with APPENDFS_SEED=" << seed;
    crashes += run.crashes();
  }
  RecordProperty("crashes", crashes);
  std::cout << count << " seeds, " << crashes << " power failures\n";
}

}  // namespace
}  // namespace appendfs
