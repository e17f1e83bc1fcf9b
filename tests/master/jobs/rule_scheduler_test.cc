// The scheduler under the expiry job, with a clock that each scanned row advances.

#include "tests/master/expiry/expiry_fixture.h"

namespace appendfs {
namespace {

class RuleSchedulerTest : public ExpiryFixture {
 protected:
  // The tables must not change during a scan, because this is not a copy of them.
  struct SlowReader final : KeyValueReader {
    explicit SlowReader(RuleSchedulerTest& owner) : test(owner) {
      test.max_snapshots_ = std::max(test.max_snapshots_, ++test.snapshots_);
    }
    ~SlowReader() override { --test.snapshots_; }
    absl::StatusOr<std::optional<std::string>> Get(Table table,
                                                   std::string_view key) const override {
      return test.ns_.tables().Get(table, key);
    }
    absl::Status Scan(
        Table table, std::string_view prefix, std::string_view from,
        const std::function<bool(std::string_view, std::string_view)>& visit) const override {
      test.policy_walks_ += table == Table::kQuotas ? 1 : 0;
      return test.ns_.tables().Scan(table, prefix, from, [&](auto key, auto value) {
        test.clock_.now += test.read_time_;
        return visit(key, value);
      });
    }
    RuleSchedulerTest& test;
  };
  ~RuleSchedulerTest() override { job_.reset(); }

  std::shared_ptr<const KeyValueReader> Snapshot() override {
    return std::make_shared<SlowReader>(*this);
  }
  void OnReport(const ExpiryJob::Report& report) override {
    ++scans_;
    scanned_.insert(report.directory);
  }

  // Many of these share one commit, because each commit copies the in-memory tables.
  uint64_t AddDirectory(KeyValueTransaction& tables, uint64_t parent, int name) {
    const v1::MetaOp op = ns_.MakeOp(parent, StrCat(name), v1::DIRECTORY);
    const v1::MetaResult result = ns_.machine().Apply(op, tables).value();
    return result.make_node().entry().attributes().inode();
  }
  uint64_t MakeTree(int directories) {
    const uint64_t top = Make(kRoot, StrCat("tree", ++names_), v1::DIRECTORY);
    SetRule(top, 0, 100);
    for (int first = 0; first < directories; first += 100)
      ns_.Change([&](KeyValueTransaction& tables) {
        for (int i = first; i < first + 100; ++i) AddDirectory(tables, top, i);
      });
    return top;
  }
  bool RunUntil(int seconds, const std::function<bool()>& is_done) {
    const Duration end = clock_.now + std::chrono::seconds(seconds);
    while (clock_.now < end && !is_done())
      if (!StepJob()) clock_.now += wait_;
    return is_done();
  }
  bool LimitActsInTime(uint64_t tree) {
    const uint64_t file = Write(tree, StrCat("file", ++names_), 200);
    return RunUntil(10, [&] { return !ns_.Exists(file); });
  }

  Duration read_time_ = std::chrono::microseconds(10);
  size_t snapshots_ = 0, max_snapshots_ = 0;
  std::set<InodeId> scanned_;
  int scans_ = 0, policy_walks_ = 0, names_ = 0;
};

TEST_F(RuleSchedulerTest, SizeLimit_ActsDuringTheScansOfLargeTrees_WhichAllComplete) {
  const uint64_t small = MakeTree(0);
  for (int i = 0; i < 3; ++i) MakeTree(2200);
  read_time_ = std::chrono::milliseconds(1);
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(LimitActsInTime(small));
  EXPECT_TRUE(RunUntil(300, [&] { return scanned_.size() == 4; }));
  EXPECT_LE(max_snapshots_, 4u) << "one for each lane in use, and one for the step";
}

TEST_F(RuleSchedulerTest, LargeTree_IsRescannedEarlyOnlyWhenItOutgrowsItsLimit) {
  const uint64_t tree = MakeTree(2200);
  read_time_ = std::chrono::microseconds(130);
  ASSERT_TRUE(RunUntil(60, [&] { return scans_ == 1; }));
  EXPECT_TRUE(LimitActsInTime(tree));
  Write(tree, "fits", 50);
  EXPECT_FALSE(RunUntil(20, [&] { return scans_ > 2; }));
}

TEST_F(RuleSchedulerTest, ThousandsOfRules_CostLittleWhenIdle_AndActInTime) {
  constexpr int kRules = 2001;
  uint64_t tree = MakeTree(0);
  const auto add_rule = [&](v1::QuotaRecord& policy) {  // SetRule would read all other rules
    policy.mutable_expiry()->set_id(tree);
    policy.mutable_expiry()->set_above_bytes(100);
    policy.mutable_expiry()->set_time_ns(clock_.WallNanos());
  };
  for (int first = 1; first < kRules; first += 100)
    ns_.Change([&](KeyValueTransaction& tables) {
      for (int i = first; i < first + 100; ++i) {
        tree = AddDirectory(tables, kRoot, i);
        EXPECT_TRUE(ChangePolicy(tables, InodeId(tree), add_rule).ok());
      }
    });
  ASSERT_TRUE(RunUntil(60, [&] { return scans_ == kRules; }));
  EXPECT_TRUE(LimitActsInTime(tree));
  EXPECT_FALSE(RunUntil(20, [&] { return scans_ > kRules + 20 * 50; }));
  EXPECT_EQ(policy_walks_, 1);
  EXPECT_LE(max_snapshots_, 2u);
}

}  // namespace
}  // namespace appendfs
