// Checks the order of expiry against the true age of each file, through random imports, renames,
// links, rotations, restores from the trash and clock steps. The job finishes after each step;
// expiry_model_test.cc has the races.

#include <array>
#include <cstdlib>
#include <map>
#include <random>
#include <vector>

#include "tests/master/expiry/expiry_fixture.h"

namespace appendfs {
namespace {

class ExpiryOrderTest : public ExpiryFixture, public testing::WithParamInterface<int> {
 protected:
  static constexpr Duration kAgeLimit = std::chrono::hours(10), kStep = std::chrono::hours(20);
  struct File {
    Duration written{}, arrived{};  // by the true time
    // It was appended to while all clocks were ahead, so its later appends have no true time.
    bool is_misdated = false;
  };
  struct Name {
    uint64_t directory = 0;
    std::string name;
    uint64_t inode = 0;
  };

  ExpiryOrderTest() : random_(static_cast<unsigned>(GetParam())) {
    SetClocks(/*cluster=*/{}, /*leader=*/{});
    SetTrash(1'000'000);
    SetRule(web_, kAgeLimit / std::chrono::seconds(1), 3000);
    v1::MetaOp op;
    op.mutable_set_rotation()->set_inode(sub_);
    op.mutable_set_rotation()->mutable_rule()->set_every_seconds(3600);
    op.mutable_set_rotation()->mutable_rule()->add_match("*.log");
    EXPECT_FALSE(Apply(op).has_error());
  }

  void SetClocks(Duration cluster, Duration leader) {
    cluster_error_ = cluster;
    clock_.error = leader;
    leader_clock_.Agree(static_cast<uint64_t>(cluster.count()) + 1);
  }
  uint64_t Pick(uint64_t count) { return random_() % count; }
  uint64_t PickDirectory() { return std::array{web_, web_, sub_, sub_, other_}[Pick(5)]; }
  std::string NewName() { return StrCat(++names_, ".log"); }

  std::vector<Name> NamesIn(std::initializer_list<uint64_t> directories) {
    std::vector<Name> names;
    for (const uint64_t directory : directories)
      for (const std::string& name : ns_.List(directory))
        if (name != "sub") names.push_back({directory, name, ns_.Find(directory, name)});
    return names;
  }

  // As a primary does, it continues from the time that the master gives the chunk.
  void Append(uint64_t inode) {
    ns_.SetTime(leader_clock_.WallNanos() - 10);
    const uint64_t handle = StartAppend(inode);
    const uint64_t from_ns = (*FindChunk(ns_.tables(), ChunkHandle(handle)))->mtime_ns();
    FinishAppend(handle, 1 + Pick(500), std::max(from_ns, leader_clock_.WallNanos()));
    File& file = files_[inode];
    file.written = file.arrived = clock_.now;
    file.is_misdated |= cluster_error_ != Duration();
  }

  void Import() {
    const uint64_t inode = Make(PickDirectory(), NewName());
    Append(inode);
    clock_.now += std::chrono::milliseconds(1);
    files_[inode].written -= std::chrono::minutes(1 + Pick(2000));
    v1::MetaOp op;
    ns_.AssignMutationId(*op.mutable_set_attributes()->mutable_mutation());
    op.mutable_set_attributes()->set_inode(inode);
    op.mutable_set_attributes()->set_mtime_ns(static_cast<uint64_t>(files_[inode].written.count()));
    EXPECT_FALSE(Apply(op).has_error());
  }

  void Rotate(const Name& log) {
    v1::MetaOp op;
    op.mutable_rotate()->set_parent(log.directory);
    op.mutable_rotate()->set_name(log.name);
    op.mutable_rotate()->set_inode(log.inode);
    Apply(op);  // is refused for a rotated or linked file
  }

  void RandomStep() {
    const std::vector<Name> names = NamesIn({web_, sub_, other_});
    const uint64_t choice = Pick(names.empty() ? 3 : 10);
    if (choice < 2) return Append(Make(PickDirectory(), NewName()));
    if (choice == 2) return Import();
    const Name& one = names[Pick(names.size())];
    if (choice <= 5) {
      if (choice != 3) Rotate(one);
      const uint64_t current = ns_.Find(one.directory, one.name);
      if (!ns_.AttributesOf(current).rotated() && choice != 4) Append(current);
    } else if (choice == 6) {
      Apply(ns_.RenameOp(one.directory, one.name, PickDirectory(), NewName()));
    } else if (choice == 7) {
      Apply(ns_.LinkOp(one.inode, PickDirectory(), NewName()));
    } else if (choice == 8) {
      if (!Apply(ns_.UnlinkOp(one.directory, one.name)).has_error()) trash_.push_back(one.inode);
    } else if (!trash_.empty()) {
      const uint64_t inode = trash_[Pick(trash_.size())];
      if (Restore(inode) && files_.contains(inode)) files_[inode].arrived = clock_.now;
    }
  }

  void OnApplied(const v1::ExpireOp& op, const v1::ExpiredFiles& result) override {
    for (const uint32_t index : result.removed()) {
      const v1::ExpireOp::File& entry = op.files(static_cast<int>(index));
      if (!files_.contains(entry.inode())) continue;  // an empty successor
      const File& file = files_.at(entry.inode());
      if (entry.by_size()) {
        newest_deleted_ = std::max(newest_deleted_, file.written);
        ++deleted_by_size_;
      } else {
        EXPECT_GE(clock_.now - file.arrived, kAgeLimit * 9 / 10);
        trash_.push_back(entry.inode());
      }
    }
  }

  // A current log takes one scan to be rotated, and another to be removed.
  void FinishJob() {
    for (int scan = 0; scan < 3; ++scan) RunAfter(std::chrono::minutes(2));
  }

  std::mt19937 random_;
  const uint64_t web_ = Make(kRoot, "web", v1::DIRECTORY),
                 other_ = Make(kRoot, "other", v1::DIRECTORY),
                 sub_ = Make(web_, "sub", v1::DIRECTORY);
  std::map<uint64_t, File> files_;  // those with data, by inode
  std::vector<uint64_t> trash_;
  Duration cluster_error_{}, newest_deleted_{};
  int names_ = 0, deleted_by_size_ = 0;
};

TEST_P(ExpiryOrderTest, SizeLimit_DeletesTheOldestFirst_AndEveryFileExpires) {
  for (int step = 0; step < 200 && !HasFailure(); ++step) {
    const Duration leader = std::array{Duration(), kStep, -kStep}[Pick(3)];
    const bool are_all_ahead = Pick(25) == 0;
    SetClocks(are_all_ahead ? kStep : Duration(), are_all_ahead ? kStep : leader);
    RandomStep();
    SetClocks({}, leader);
    newest_deleted_ = {};
    FinishJob();
    for (const Name& left : NamesIn({web_, sub_})) {
      const auto file = files_.find(left.inode);
      if (file == files_.end() || file->second.is_misdated) continue;
      EXPECT_GE(file->second.written, newest_deleted_) << left.name << " stays in step " << step;
    }
  }
  EXPECT_GT(deleted_by_size_, 0);
  RunAfter(2 * (kStep + kAgeLimit));
  for (int scan = 0; scan < 10; ++scan) RunAfter(std::chrono::minutes(10));
  for (const Name& left : NamesIn({web_, sub_}))
    EXPECT_FALSE(files_.contains(left.inode)) << left.name;
}

using ExpiryImportTest = ExpiryFixture;

TEST_F(ExpiryImportTest, OldCopyWithAnOpenChunk_NoYoungerFileGoesInItsPlace) {
  const uint64_t web = Make(kRoot, "web", v1::DIRECTORY);
  SetRule(web, 0, 1000);
  const uint64_t today = Write(web, "today", 500), copy = Write(web, "copy", 900);
  const uint64_t handle = StartAppend(copy), copied_ns = clock_.WallNanos();
  clock_.now += std::chrono::seconds(1);
  v1::MetaOp op;
  ns_.AssignMutationId(*op.mutable_set_attributes()->mutable_mutation());
  op.mutable_set_attributes()->set_inode(copy);
  op.mutable_set_attributes()->set_mtime_ns(1'000'000'000);
  ASSERT_FALSE(Apply(op).has_error());
  RunAfter(std::chrono::minutes(2));
  EXPECT_EQ(ns_.List(web), (std::vector<std::string>{"copy", "today"}));
  FinishAppend(handle, 50, copied_ns);
  RunAfter(std::chrono::minutes(2));
  EXPECT_EQ(ns_.Find(web, "copy"), 0u);
  EXPECT_EQ(ns_.Find(web, "today"), today);
}

int ExpiryOrderSeeds() {
  const char* seeds = std::getenv("APPENDFS_EXPIRY_SEEDS");
  return seeds ? static_cast<int>(std::strtol(seeds, nullptr, 10)) : 20;
}
INSTANTIATE_TEST_SUITE_P(Seeds, ExpiryOrderTest, testing::Range(0, ExpiryOrderSeeds()));

}  // namespace
}  // namespace appendfs
