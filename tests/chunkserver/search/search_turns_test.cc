#include <gtest/gtest.h>

#include <map>
#include <string>

#include "absl/synchronization/notification.h"
#include "chunkserver/search/replica_search.h"
#include "chunkserver/search/search_pool.h"
#include "tests/common/fake_time.h"

namespace appendfs {
namespace {

constexpr SearchId kCheapSearch(100);

class SearchQueueTest : public testing::Test {
 protected:
  void Push(SearchId search, size_t requests) {
    for (size_t i = 0; i < requests; ++i) EXPECT_FALSE(queue_.Push({0, search, now_}));
  }
  // Counts the turns of each search. Each request is followed by another one.
  std::map<SearchId, int> RunTurns(int count) {
    std::map<SearchId, int> turns;
    while (count-- > 0) {
      const SearchId search = queue_.Pop(now_).search;
      const Duration used = std::chrono::milliseconds(search == kCheapSearch ? 1 : 20);
      queue_.Charge(search, used, now_ += used);
      Push(search, 1);
      ++turns[search];
    }
    return turns;
  }

  SearchQueue queue_;
  Duration now_{};
};

TEST_F(SearchQueueTest, ExpensiveSearches_ShareEqually_AndACheapOneOvertakesThem) {
  for (uint64_t search = 1; search <= 6; ++search) Push(SearchId(search), 2 * search);
  for (const auto& [search, turns] : RunTurns(60)) EXPECT_EQ(turns, 10);
  EXPECT_FALSE(queue_.ShouldYield(SearchId(1), now_, now_));
  Push(kCheapSearch, 1);
  EXPECT_TRUE(queue_.ShouldYield(SearchId(1), now_, now_));
  EXPECT_EQ(RunTurns(100)[kCheapSearch], 100);
  EXPECT_FALSE(queue_.ShouldYield(kCheapSearch, now_, now_));
}

TEST_F(SearchQueueTest, OverdueRequests_GetEveryOtherTurn) {
  queue_.Charge(SearchId(1), std::chrono::hours(1), now_);
  Push(SearchId(1), 20);
  now_ += SearchQueue::kOverdueAfter;
  Push(kCheapSearch, 1);
  EXPECT_EQ(RunTurns(20)[kCheapSearch], 10);
}

TEST(SearchPoolTest, FullQueue_RefusesTheLargestSearch_AndRunsTheCheapOneNext) {
  FakeClock clock;
  absl::Notification running, queued, done;
  int refused = 0, finished = 0;
  SearchPool pool("test", 1, clock);
  pool.Post(SearchId(1), [&](const absl::Status&, ShouldYield should_yield) {
    clock.Advance(std::chrono::seconds(1));
    EXPECT_FALSE(should_yield());
    running.Notify();
    queued.WaitForNotification();
    clock.Advance(std::chrono::milliseconds(10));
    EXPECT_TRUE(should_yield());
  });
  running.WaitForNotification();
  for (size_t i = 0; i < SearchQueue::kMaxRequests; ++i)
    pool.Post(SearchId(1), [&](const absl::Status& admitted, ShouldYield) {
      ++(HasReason(admitted, v1::NOT_READY) ? refused : finished);
    });
  pool.Post(kCheapSearch, [&](const absl::Status& admitted, ShouldYield) {
    EXPECT_TRUE(admitted.ok());
    EXPECT_EQ(finished, 0);
    done.Notify();
  });
  queued.Notify();
  done.WaitForNotification();
  pool.Stop();
  EXPECT_EQ(refused, 1);
  EXPECT_EQ(finished, static_cast<int>(SearchQueue::kMaxRequests) - 1);
}

// Advances whenever it is read, as if each step of a search were expensive.
class FakeTickingClock final : public Clock {
 public:
  Duration Monotonic() const override { return now_ += std::chrono::milliseconds(1); }
  uint64_t WallNanos() const override { return 0; }

 private:
  mutable Duration now_{};
};

TEST(ReplicaSearchTest, ExpensivePatternWithoutMatches_StopsWithinAPiece_AndSoonerIfAnotherWaits) {
  const std::string line = "a line of a log\n";
  std::string text;
  while (text.size() < 1 << 20) text += line;
  const auto searched_bytes = [&](bool is_another_waiting) {
    v1::SearchRequest request;
    request.set_length(text.size());
    const LineFinder finder(LinePattern::Compile("absent", false).value(), false);
    const auto read = [&](uint64_t offset, uint32_t length) -> absl::StatusOr<ReadResult> {
      return ReadResult{.payload = Buffer::From(text.substr(offset, length))};
    };
    const auto schedule = [&](ReplicaSearch::Match match) {
      match([&] { return is_another_waiting; });
      return absl::OkStatus();
    };
    const FakeTickingClock clock;
    ReplicaSearch search(request, finder, read, clock, std::chrono::milliseconds(100), {});
    return search.Run(nullptr, schedule).value().header.searched();
  };
  EXPECT_LT(searched_bytes(false), text.size() / 10);
  EXPECT_LT(searched_bytes(true), searched_bytes(false) / 10);
  EXPECT_GT(searched_bytes(true), line.size());
  EXPECT_EQ(searched_bytes(true) % line.size(), 0u);
}

}  // namespace
}  // namespace appendfs
