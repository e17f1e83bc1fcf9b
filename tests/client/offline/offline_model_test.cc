// A seeded model of a host that appends to paths through outages, rotations by other hosts, crashes
// and a full disk. It runs the real SpoolCore, PendingPaths, file format and path resolution on a
// simulated disk. The model itself takes the steps of OfflineNamespace, Reconciler and Appender, in
// random interleavings, against a cluster that deduplicates as a primary does.
//
// APPENDFS_OFFLINE_SEEDS=N runs more seeds.
#include <glog/logging.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <deque>
#include <map>
#include <random>
#include <set>

#include "client/offline/offline_format.h"
#include "client/offline/pending_paths.h"
#include "client/spool/provisional_inode.h"
#include "client/spool/spool_core.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"
#include "tests/client/offline/fake_namespace.h"
#include "tests/sim/sim_file_system.h"

namespace appendfs {
namespace {

// Each planted bug breaks one rule of docs/design/offline.md.
enum class OfflineBug {
  kNone,
  kWriteBeforeEntryIsSaved,
  kBypassPendingEntry,
  kResolveOutOfOrder,
  kResolvedBeforeMoveIsDurable,
  kContinueInheritedEntry,
  kKeepProvisionalSequences,
};

class OfflineModel {
 public:
  OfflineModel(uint64_t seed, OfflineBug bug) : random_(seed), bug_(bug) {
    CHECK(disk_.MakeDirectory("/spool").ok() && disk_.SyncDirectory("/").ok());
    Mount();
  }

  // Returns the first violation, or an empty string.
  std::string Run() {
    for (int step = 0; step < 250; ++step) {
      Step();
      if (disk_.power_is_off()) Restart(/*lose_power=*/true);
    }
    Restart(/*lose_power=*/Roll(2) == 0);
    is_online_ = true;
    for (int round = 0; pending_->has_pending() || core_->GetContents().batches > 0; ++round) {
      if (round == 2000) return "the spool does not drain";
      Resolve();
      Work();
      Send();
    }
    return Check();
  }

 private:
  // The memory of the mount's daemon, apart from the objects under test.
  struct Daemon {
    std::map<InodeId, uint64_t> batches;  // per provisional inode
    std::map<InodeId, std::map<Sequence, int>> unsynced;
    std::map<InodeId, Sequence> durable;
    std::map<InodeId, std::deque<SpooledBatch>> loaded;
    std::map<InodeId, std::pair<InodeId, Sequence>> moved;  // the target, and its newest batch
  };
  struct ClusterFile {
    std::string name;
    Sequence newest;
    std::vector<int> lines;
  };

  uint64_t Roll(uint64_t sides) { return random_() % sides; }
  std::string AnyName() { return Roll(2) == 0 ? "a" : "b"; }

  void Step() {
    const uint64_t roll = Roll(100);
    if (roll < 30) return Write(AnyName());
    if (roll < 52) return Work();
    if (roll < 66) return Send();
    if (roll < 80) return Resolve();
    if (roll < 85) return (void)Save();
    if (roll < 90) return (void)(is_online_ = !is_online_);
    if (roll < 92) return (void)cluster_.names.erase({kRootInode, AnyName()});  // a rotation
    if (roll < 94) return disk_.SetCapacity(Roll(3) == 0 ? 0 : uint64_t{1} << 40);
    if (roll < 96) return disk_.FailPowerAfter(1 + Roll(8));
    if (roll < 98) return KillDuringWork();
    Restart(/*lose_power=*/Roll(2) == 0);
  }

  // The daemon dies in the middle of its disk operations, but the kernel keeps what it has written.
  void KillDuringWork() {
    disk_.FailPowerAfter(1 + Roll(3));
    Work();
    Restart(/*lose_power=*/false);
  }

  void Restart(bool lose_power) {
    core_.reset();
    lose_power ? disk_.Crash(random_()) : disk_.Kill();
    disk_.SetCapacity(uint64_t{1} << 40);
    Mount();
  }

  void Mount() {
    // As SpoolIdentity does when it saves the new generation.
    CHECK(disk_.SyncDirectory("/spool").ok());
    next_sequence_ = ++generation_ << 40;
    daemon_ = {};
    core_ = SpoolCore::Open(disk_, "/spool", {.segment_bytes = 400, .window_batches = 6}).value();
    const auto text = ReadWholeFile(disk_, "/spool/pending");
    pending_ = std::make_unique<PendingPaths>(
        FirstProvisionalInode(generation_),
        text.ok() ? offline_format::DecodePending(*text).value() : std::vector<PendingPath>());
    saved_ = pending_->version();
    for (const RecoveredSpoolFile& file : core_->GetRecovered()) {
      if (!IsProvisional(file.inode)) continue;
      daemon_.batches[file.inode] = file.newest.value();
      const PendingPath* const entry = pending_->Find(file.inode);
      if (entry == nullptr || entry->resolved)
        core_->RefuseAll(file.inode, MakeError(v1::NO_ENTRY, "no entry"));
    }
  }

  bool Save() {
    if (saved_ == pending_->version()) return true;
    std::vector<PendingPath> entries;
    for (const auto& [number, entry] : pending_->entries()) entries.push_back(entry);
    if (!ReplaceFile(disk_, "/spool/pending", offline_format::Encode(entries)).ok()) return false;
    saved_ = pending_->version();
    return true;
  }

  InodeId OpenInCluster(const PendingPath& entry) {
    const InodeId inode = ResolvePendingPath(cluster_, entry).value();
    files_[inode].name = entry.path.steps.back().name;
    return inode;
  }

  // One `echo >> name`.
  void Write(const std::string& name) {
    const PendingPath wanted{.path = {"/", {{name, 0644, 0, 0}}}};
    const std::string path = wanted.path.ToString();
    if (is_online_ && (!pending_->PendingAt(path) || bug_ == OfflineBug::kBypassPendingEntry))
      return Put(OpenInCluster(wanted), Sequence(++next_sequence_));
    const PendingPath* entry = bug_ == OfflineBug::kContinueInheritedEntry
                                   ? pending_->PendingAt(path)
                                   : pending_->OpenAt(path, 0);
    if (entry == nullptr) entry = pending_->Add(wanted);
    if (bug_ != OfflineBug::kWriteBeforeEntryIsSaved && !Save()) return;
    if (const auto moved = daemon_.moved.find(entry->number); moved != daemon_.moved.end())
      return Put(moved->second.first, Sequence(++next_sequence_));
    Put(entry->number, Sequence(++daemon_.batches[entry->number]));
  }

  void Put(InodeId inode, Sequence sequence) {
    const std::string line = StrCat(++last_line_);
    core_->Put(inode, {sequence, std::nullopt, Buffer::From(line), Crc32c(line), 1}, 0);
    daemon_.unsynced[inode][sequence] = last_line_;
  }

  void Work() {
    now_ += std::chrono::seconds(1);
    SpoolCore::Output output = core_->Work(now_);
    if (disk_.power_is_off()) return;
    for (const auto& [inode, newest] : output.durable) OnStored(inode, newest);
    for (SpoolCore::Load& load : output.load)
      for (SpooledBatch& batch : load.batches)
        daemon_.loaded[load.inode].push_back(std::move(batch));
  }

  void OnStored(InodeId inode, Sequence newest) {
    daemon_.durable[inode] = std::max(daemon_.durable[inode], newest);
    std::map<Sequence, int>& lines = daemon_.unsynced[inode];
    for (; !lines.empty() && lines.begin()->first <= newest; lines.erase(lines.begin()))
      acknowledged_.insert(lines.begin()->second);
  }

  void Send() {
    if (!is_online_) return;
    for (auto& [inode, batches] : daemon_.loaded)
      for (; !batches.empty() && Roll(4) != 0; batches.pop_front()) {
        const SpooledBatch& batch = batches.front();
        ClusterFile& file = files_[inode];
        if (batch.sequence > file.newest)
          file.lines.push_back(std::stoi(StrCat(batch.bytes.view())));
        file.newest = std::max(file.newest, batch.sequence);
        OnStored(inode, batch.sequence);
        core_->Done(inode, batch.sequence);
      }
  }

  // Takes one step of Reconciler::Deliver for some entry. The others may be stuck behind a quota.
  void Resolve() {
    const std::vector<InodeId> numbers = pending_->PendingNumbers();
    if (!is_online_ || numbers.empty()) return;
    const InodeId number = numbers[Roll(numbers.size())];
    const PendingPath& entry = *pending_->Find(number);
    if (pending_->MustWait(entry) && bug_ != OfflineBug::kResolveOutOfOrder) return;
    if (!daemon_.moved.contains(number)) {
      const InodeId inode = OpenInCluster(entry);
      if (!daemon_.unsynced[number].empty()) return;
      const uint64_t count = daemon_.batches[number];
      const uint64_t base = bug_ == OfflineBug::kKeepProvisionalSequences ? 0 : next_sequence_;
      next_sequence_ += count;
      if (count > 0) core_->Move(number, inode, Sequence(base));
      daemon_.moved[number] = {inode, Sequence(count > 0 ? base + count : 0)};
    }
    const auto [inode, newest] = daemon_.moved.at(number);
    if (daemon_.durable[inode] >= newest || bug_ == OfflineBug::kResolvedBeforeMoveIsDurable)
      pending_->OnResolved(number, inode);
  }

  // Read in the order of their rotation, a path's files must have each line once and in order.
  std::string Check() const {
    std::map<std::string, int> last;
    std::set<int> missing = acknowledged_;
    for (const auto& [inode, file] : files_)
      for (const int line : file.lines) {
        if (line <= std::exchange(last[file.name], line))
          return StrCat("line ", line, " is duplicated or out of order");
        missing.erase(line);
      }
    return missing.empty() ? "" : StrCat("line ", *missing.begin(), " is lost");
  }

  std::mt19937_64 random_;
  const OfflineBug bug_;
  SimFileSystem disk_;
  FakeNamespace cluster_;
  std::map<InodeId, ClusterFile> files_;
  std::set<int> acknowledged_;
  int last_line_ = 0;
  bool is_online_ = false;
  Duration now_{};
  uint64_t generation_ = 0, next_sequence_ = 0, saved_ = 0;
  std::unique_ptr<SpoolCore> core_;
  std::unique_ptr<PendingPaths> pending_;
  Daemon daemon_;
};

class OfflineModelTest : public testing::Test {
 protected:
  OfflineModelTest() { FLAGS_minloglevel = google::GLOG_FATAL; }
  ~OfflineModelTest() override { FLAGS_minloglevel = google::GLOG_INFO; }
};

TEST_F(OfflineModelTest, AnyFaults_EveryLineArrivesOnceAndInOrder) {
  const char* const more = std::getenv("APPENDFS_OFFLINE_SEEDS");
  const uint64_t seeds = more == nullptr ? 350 : std::strtoull(more, nullptr, 10);
  for (uint64_t seed = 1; seed <= seeds; ++seed)
    ASSERT_EQ(OfflineModel(seed, OfflineBug::kNone).Run(), "") << "seed " << seed;
}

TEST_F(OfflineModelTest, PlantedBugs_AreCaught) {
  for (const OfflineBug bug :
       {OfflineBug::kWriteBeforeEntryIsSaved, OfflineBug::kBypassPendingEntry,
        OfflineBug::kResolveOutOfOrder, OfflineBug::kResolvedBeforeMoveIsDurable,
        OfflineBug::kContinueInheritedEntry, OfflineBug::kKeepProvisionalSequences}) {
    bool is_caught = false;
    for (uint64_t seed = 1; seed <= 1000 && !is_caught; ++seed)
      is_caught = !OfflineModel(seed, bug).Run().empty();
    EXPECT_TRUE(is_caught) << "bug " << static_cast<int>(bug);
  }
}

}  // namespace
}  // namespace appendfs
