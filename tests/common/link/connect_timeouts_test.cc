#include "common/link/connect_timeouts.h"

#include <gtest/gtest.h>

#include <vector>

#include "common/link/frame_link.h"
#include "common/os/listen_sockets.h"
#include "common/str_cat.h"
#include "tests/common/link/listener.h"
#include "tests/common/security/test_cluster.h"

namespace appendfs {
namespace {

TEST(AdaptiveTimeoutTest, Timeouts_DoubleItUpToTheLimit_AndFastAttemptsRestoreIt) {
  using std::chrono::seconds;
  AdaptiveTimeout timeout(seconds(1));
  timeout.OnTimeout(seconds(1));
  timeout.OnTimeout(seconds(1));
  EXPECT_EQ(timeout.Get(), seconds(2)) << "concurrent attempts count once";
  for (int i = 0; i < 20; ++i) timeout.OnTimeout();
  EXPECT_EQ(timeout.Get(), kMaxAdaptiveTimeout);
  for (int i = 0; i < 20; ++i) timeout.OnSuccess(seconds(3));
  EXPECT_EQ(timeout.Get(), seconds(6));
  for (int i = 0; i < 20; ++i) timeout.OnSuccess(Duration::zero());
  EXPECT_EQ(timeout.Get(), seconds(1));
}

TEST(ConnectTimeoutsTest, LostHost_MostAttemptsStayShort) {
  ConnectTimeouts timeouts;
  std::vector<int64_t> seconds;
  for (int i = 0; i < 8; ++i) {
    seconds.push_back(timeouts.Connect("a") / std::chrono::seconds(1));
    timeouts.OnConnectTimeout("a");
  }
  EXPECT_EQ(seconds, (std::vector<int64_t>{1, 1, 1, 4, 1, 1, 1, 4}));
  timeouts.OnConnected("a", std::chrono::seconds(2));
  EXPECT_EQ(timeouts.Connect("a"), ConnectTimeouts::kLongConnect);
  EXPECT_EQ(timeouts.Connect("b"), ConnectTimeouts::kConnect);
  timeouts.OnConnected("a", Duration::zero());
  EXPECT_EQ(timeouts.Connect("a"), ConnectTimeouts::kConnect);
}

TEST(ConnectTimeoutsTest, ServerNeverAnswersTheHandshake_EachLinkWaitsLonger) {
  const ListenSockets silent = ListenOn("127.0.0.1:0").value();
  const std::string address = StrCat("127.0.0.1:", silent.port);
  constexpr Duration kInitial = std::chrono::milliseconds(20);
  TestCluster cluster;
  IoThreads threads("caller", 1, cluster.CredentialsOf(v1::ROLE_MOUNT, "web7"),
                    std::make_shared<ConnectTimeouts>(kInitial));
  for (const int factor : {2, 4, 8}) {
    const auto listener = std::make_shared<Listener>();
    FrameLink::To(threads, address, LinkKind::kMaster)->Begin(listener);
    const absl::Status closed = listener->AwaitClosed();
    EXPECT_EQ(DetailOf(closed), v1::Error::HANDSHAKE_TIMEOUT) << closed;
    EXPECT_EQ(threads.timeouts()->Handshake(address), factor * kInitial);
  }
}

}  // namespace
}  // namespace appendfs
