// Runs the follower over the real namespace, which changes between any two of its requests. The
// rule: each byte of a selected log is returned once, or lies in a reported gap.

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <memory>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "client/follow/log_follower.h"
#include "tests/client/follow/model_logs.h"

namespace appendfs {
namespace {

class FollowerRun {
 public:
  explicit FollowerRun(uint64_t seed) : logs_(seed) {}

  void Run() {
    for (uint64_t steps = logs_.Pick(2) * logs_.Pick(25); steps > 0; --steps) logs_.Step();
    const uint64_t pace = 2 + logs_.Pick(40);
    logs_.client().delays_change = [this] { return logs_.Pick(3) == 0; };
    logs_.client().before_request = [this, pace] {
      if (logs_.Pick(pace) == 0 && steps_left_ > 0) Step();
      return logs_.Pick(300) == 0 ? MakeError(v1::UNREACHABLE, "outage") : absl::OkStatus();
    };
    Start();
    while (steps_left_ > 0 && !testing::Test::HasFailure()) {
      for (uint64_t steps = logs_.Pick(6); steps > 0; --steps) Step();
      if (logs_.Pick(6) == 0) Restart();
      for (uint64_t records = logs_.Pick(6); records > 0; --records) Read();
    }
    logs_.client().before_request = absl::OkStatus;
    logs_.EndLines();
    // The last line of a log that has lost its name is returned when that log is idle.
    for (int round = 0; round < 3; ++round) {
      while (Read()) continue;
      logs_.Pass(std::chrono::minutes(1));
    }
    Check();
  }
  const std::string& trace() const { return logs_.trace(); }

 private:
  void Step() {
    --steps_left_;
    logs_.Step();
  }

  void Start() {
    FollowOptions options{
        .outage_timeout = std::chrono::milliseconds(0), .cursor = cursor_, .clock = &logs_};
    options.history = TimeRange{.since_ns = 1};
    options.on_gap = [this](const std::string& path, const LogGap& gap) {
      logs_.Note("  gap in ", path, ": log ", gap.log, " from ", gap.begin, " to ", gap.end,
                 gap.may_be_longer ? " or more" : "");
      gaps_.push_back(gap);
    };
    while (!follower_) {
      logs_.Note("  start");
      auto created = LogFollower::Create(logs_.client(), {logs_.target()}, options);
      ASSERT_TRUE(created.ok() || HasReason(created.status(), v1::UNREACHABLE)) << created.status();
      if (created.ok()) follower_ = *std::move(created);
    }
    logs_.Note("  started");
  }

  void Restart() {
    const absl::StatusOr<std::string> cursor = follower_->Cursor();
    if (!cursor.ok()) return;
    cursor_ = *cursor;
    follower_.reset();
    logs_.Note("  stop");
    for (uint64_t steps = logs_.Pick(10); steps > 0; --steps) Step();
    Start();
  }

  // Returns false if the follower has caught up.
  bool Read() {
    if (!follower_) return false;
    const auto record = follower_->Next(std::chrono::milliseconds(0));
    EXPECT_EQ(follower_->CheckInvariants(), absl::OkStatus());
    EXPECT_TRUE(record.ok() || HasReason(record.status(), v1::UNREACHABLE)) << record.status();
    if (!record.ok() || !*record) {
      logs_.Note(record.ok() ? "  caught up" : "  outage");
      return false;
    }
    for (const auto text :
         absl::StrSplit((*record)->bytes, absl::ByAnyChar("<>\n"), absl::SkipEmpty())) {
      size_t number = 0;
      EXPECT_TRUE(absl::SimpleAtoi(text, &number));
      logs_.Note("  read ", number, " from ", (*record)->path);
      EXPECT_TRUE(returned_.insert(number).second) << "write " << number << " is repeated";
    }
    return true;
  }

  void Check() {
    for (size_t number = 0; number < logs_.writes().size(); ++number) {
      const ModelLogs::Write& write = logs_.writes()[number];
      const ModelLogs::Log& log = logs_.log(write.log);
      if (returned_.contains(number) || write.end > log.selected_bytes) continue;
      EXPECT_TRUE(log.is_disturbed) << "write " << number << " exists, but was not returned";
      EXPECT_TRUE(std::ranges::any_of(gaps_, [&](const LogGap& gap) { return Covers(gap, write); }))
          << "write " << number << " of log " << write.log << " is lost without a gap";
    }
  }

  ModelLogs logs_;
  int steps_left_ = 5 + static_cast<int>(logs_.Pick(60));
  std::unique_ptr<LogFollower> follower_;
  std::string cursor_;
  std::set<size_t> returned_;
  std::vector<LogGap> gaps_;
};

TEST(FollowerModel, RandomChanges_EachByteIsReturnedOnceOrReported) {
  for (auto [seed, end] = ReaderSeeds(); seed < end; ++seed) {
    FollowerRun run(seed);
    run.Run();
    ASSERT_FALSE(HasFailure()) << "APPENDFS_TEST_SEED=" << seed << "\n" << run.trace();
  }
}

// A change of the model gives the seeds below other steps.
void Replay(std::initializer_list<uint64_t> seeds) {
  for (const uint64_t seed : seeds) {
    FollowerRun run(seed);
    run.Run();
    ASSERT_FALSE(testing::Test::HasFailure()) << "seed " << seed << "\n" << run.trace();
  }
}

// The log returns to its path and is removed, has grown after the follower's last check, or grows
// and is moved away.
TEST(FollowerModel, LogThatLooksIdleInACursor_LosesNothingWithoutAGap) {
  Replay({970192908, 966385, 5014781});
}

TEST(FollowerModel, SymlinkReplacedDuringACheck_RemovedLogOfItsFormerTargetIsAGap) {
  Replay({5015420});
}

// In both, the start finds a rotated file of a former log of a path. In the first, that log already
// has a reader. In the second, it gets one only after a restart with a cursor.
TEST(FollowerModel, RotatedFileInAHistory_IsNotRepeatedByItsLog) { Replay({969716, 966771061}); }

TEST(FollowerModel, DirectoryRemovedBetweenTwoRequests_ItsRemovedLogIsAGap) {
  for (int removed_at = 0; removed_at < 20; ++removed_at) {
    ModelLogs logs(/*seed=*/1);
    std::vector<LogGap> gaps;
    FollowOptions options{.clock = &logs};
    options.on_gap = [&gaps](const std::string&, const LogGap& gap) { gaps.push_back(gap); };
    const auto follower =
        LogFollower::Create(logs.client(), {{"/b/*.log", FollowTarget::Kind::kPattern}}, options);
    ASSERT_TRUE(follower.ok()) << follower.status();
    // After one check, the follower has cached the lost names of the parent.
    logs.RunJob("/b/first.log");
    ASSERT_TRUE((*follower)->Next(std::chrono::milliseconds(0)).ok());
    logs.RunJob("/b/second.log");
    int requests = 0;
    logs.client().before_request = [&] {
      if (requests++ == removed_at) logs.RemoveTree("/b");
      return absl::OkStatus();
    };
    while (requests < 40) ASSERT_TRUE((*follower)->Next(std::chrono::milliseconds(0)).ok());
    ASSERT_EQ(gaps.size(), 2u) << "removed before request " << removed_at;
    EXPECT_TRUE(Covers(gaps.back(), logs.writes().back()));
  }
}

}  // namespace
}  // namespace appendfs
