#include "common/lease/leases.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <memory>

#include "absl/synchronization/notification.h"

namespace appendfs {
namespace {

constexpr InodeId kLeasedInode(7);

class FakeLink final : public InodeLeases::Link {
 public:
  void Enqueue(const InodeLeaseTable::Invalidation& invalidation) override {
    last = invalidation.number;
  }
  void Send() override {}
  std::atomic<uint64_t> last = 0;
};

// After the acknowledgement the change waits only for `hold_until`, which is much earlier than the
// end of the watcher's lease.
TEST(WatchesTest, WatcherHasAcked_ChangeWaitsOnlyForTheHoldTime) {
  const SystemClock clock;
  InodeLeases watches(clock, /*lease=*/std::chrono::hours(1),
                      clock.Monotonic() + std::chrono::milliseconds(100));
  const auto link = std::make_shared<FakeLink>();
  const InodeLeases::Watcher watcher = watches.Join(link);
  ASSERT_TRUE(watches.Renew(watcher));
  watches.Watch(watcher, {kLeasedInode});
  absl::Notification done;
  watches.Change({kLeasedInode}, /*except=*/0, [&done] { done.Notify(); });
  ASSERT_NE(link->last, 0u);
  watches.OnAck(watcher, link->last);
  EXPECT_TRUE(done.WaitForNotificationWithTimeout(absl::Seconds(30)));
}

}  // namespace
}  // namespace appendfs
