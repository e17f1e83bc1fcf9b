// Tests the detection of broken links, slow disks and wrong clocks.

#include <gmock/gmock.h>

#include <map>
#include <vector>

#include "common/str_cat.h"
#include "master/chunks/registry/clock_monitor.h"
#include "master/chunks/registry/link_table.h"
#include "master/chunks/registry/slow_disk_detector.h"

namespace appendfs {
namespace {

class LinkTableTest : public testing::Test {
 protected:
  static constexpr ServerId k1{1}, k2{2}, k3{3}, k4{4};

  LinkTableTest() {
    for (ServerId id : {k1, k2, k3, k4}) {
      v1::RegisterRequest request;
      request.set_address(StrCat("cs", id));
      request.set_start_id(id.value());
      registrations_[id] = servers_.Register(id, request, now_).number;
    }
    RunFor(std::chrono::seconds(3));
  }
  // Lets time pass, in which all servers but `silent` send heartbeats.
  void RunFor(Duration duration, ServerId silent = {}) {
    for (const Duration end = now_ + duration; now_ < end;) {
      now_ += std::chrono::milliseconds(250);
      for (const auto& [id, registration] : registrations_) {
        v1::HeartbeatRequest beat;
        beat.set_server_id(id.value());
        beat.set_registration(registration);
        if (id != silent) servers_.Heartbeat(beat, now_);
      }
      servers_.Tick(now_);
      links_.Expire(now_);
    }
  }
  ServerState::Links LinksOf(ServerId id) const { return links_.Summarize(now_)[id]; }

  Duration now_ = std::chrono::seconds(1000);
  ServerTable servers_{{.dead_after = std::chrono::seconds(2)}, now_};
  std::map<ServerId, uint64_t> registrations_;
  LinkTable links_{servers_};
};

TEST_F(LinkTableTest, PrimaryAccusesBothReplicas_ThePrimaryIsIsolated) {
  links_.OnLagging(k1, k2, now_);
  links_.OnLagging(k1, k3, now_);
  EXPECT_TRUE(LinksOf(k1).is_isolated());
  EXPECT_FALSE(LinksOf(k2).is_isolated());
  EXPECT_TRUE(links_.ListBroken(now_).empty()) << "no probe has confirmed it";
  EXPECT_THAT(links_.TakeProbes(k1, now_), testing::IsSupersetOf({k2, k3}));
}

TEST_F(LinkTableTest, TwoFailedProbes_NameTheLinkOnceUntilAProbeSucceeds) {
  for (int i = 0; i < 2; ++i) {
    EXPECT_TRUE(links_.ListBroken(now_).empty());
    RunFor(std::chrono::milliseconds(500));
    links_.OnProbe(k2, k1, /*responded=*/false, now_);
    links_.OnProbe(k1, k2, /*responded=*/false, now_);
  }
  EXPECT_EQ(links_.ListBroken(now_), (std::vector<LinkTable::Broken>{{"", k1, k2}}));
  links_.OnProbe(k2, k1, /*responded=*/true, now_);
  links_.OnProbe(k1, k2, /*responded=*/true, now_);
  EXPECT_TRUE(links_.Summarize(now_).empty());
}

TEST_F(LinkTableTest, ProbeOfAPausedServerFails_NoLinkIsBlamed) {
  RunFor(std::chrono::milliseconds(1500), /*silent=*/k2);
  RunFor(std::chrono::milliseconds(250));
  links_.OnProbe(k1, k2, /*responded=*/false, now_);
  links_.OnClientReport("host", k2, /*responds=*/false, now_);
  EXPECT_TRUE(links_.Summarize(now_).empty());
}

TEST_F(LinkTableTest, ProbesOfAServerThatHasJustCrashedFail_NoLinkIsNamed) {
  for (int i = 0; i < 2; ++i) {
    links_.OnProbe(k1, k2, /*responded=*/false, now_);
    EXPECT_TRUE(links_.ListBroken(now_).empty());
    RunFor(std::chrono::milliseconds(250), /*silent=*/k2);
  }
}

TEST_F(LinkTableTest, ServerWithoutHeartbeatsRespondsToAProbe_IsKnownToRun) {
  RunFor(std::chrono::seconds(3), /*silent=*/k2);
  EXPECT_THAT(links_.TakeProbes(k1, now_), testing::Contains(k2));
  links_.OnProbe(k1, k2, /*responded=*/true, now_);
  EXPECT_TRUE(LinksOf(k2).responds_to_peers);
}

TEST_F(LinkTableTest, HostReportsMostServers_PrimariesAreNotAffected) {
  links_.OnClientReport("host", k1, /*responds=*/false, now_);
  EXPECT_TRUE(LinksOf(k1).clients_cut_off);
  for (ServerId id : {k2, k3}) links_.OnClientReport("host", id, /*responds=*/false, now_);
  EXPECT_FALSE(LinksOf(k1).clients_cut_off);
  EXPECT_EQ(links_.ListBroken(now_).size(), 3u);
  RunFor(std::chrono::seconds(11));
  EXPECT_TRUE(links_.ListBroken(now_).empty()) << "the host has stopped reporting";
}

TEST_F(LinkTableTest, ManyHostsReport_TheTableIsBounded) {
  for (size_t host = 0; host < 2 * LinkTable::kMaxClientLinks; ++host)
    links_.OnClientReport(StrCat("host", host), k1, /*responds=*/false, now_);
  EXPECT_EQ(links_.ListBroken(now_).size(), LinkTable::kMaxClientLinks);
}

class SlowDiskDetectorTest : public testing::Test {
 protected:
  // Returns the number of periods until the first change, or 0 if there is none in a minute.
  int RunUntilChange(const std::vector<int>& sync_ms, int limit = 60) {
    for (int period = 1; period <= limit; ++period) {
      now_ += std::chrono::seconds(1);
      for (size_t i = 0; i < sync_ms.size(); ++i)
        detector_.OnSyncs(ServerId(i + 1), std::chrono::milliseconds(sync_ms[i]), now_);
      changes_ = detector_.Evaluate(now_);
      if (!changes_.empty()) return period;
    }
    return 0;
  }

  Duration now_ = std::chrono::seconds(1000);
  SlowDiskDetector detector_;
  std::vector<SlowDiskDetector::Change> changes_;
};

TEST_F(SlowDiskDetectorTest, OneSlowDisk_IsFoundAndRecovers) {
  ASSERT_EQ(RunUntilChange({2, 400, 3}), 7);
  EXPECT_TRUE(changes_[0].server == ServerId(2) && changes_[0].slow);
  ASSERT_EQ(RunUntilChange({2, 2, 3}), 10);
  EXPECT_FALSE(changes_[0].slow);
}

TEST_F(SlowDiskDetectorTest, ShortBurstsOrEquallySlowDisks_NoneIsMarked) {
  for (int burst = 0; burst < 5; ++burst) {
    EXPECT_EQ(RunUntilChange({2, 400, 3}, 5), 0);
    EXPECT_EQ(RunUntilChange({2, 2, 3}, 5), 0);
  }
  EXPECT_EQ(RunUntilChange({300, 400, 350}), 0);
  EXPECT_EQ(RunUntilChange({1, 100, 1}), 0) << "an outlier, but fast enough";
}

TEST(FindAgreedOffsetTest, NeedsAMajorityOfAllClocks) {
  constexpr Duration kRight = std::chrono::milliseconds(3), kWrong = std::chrono::hours(9000);
  EXPECT_EQ(FindAgreedOffset({kWrong, kRight, kRight, kRight}, 4), kRight);
  EXPECT_EQ(FindAgreedOffset({-kWrong, kRight, kRight}, 3), kRight);
  EXPECT_EQ(FindAgreedOffset({kWrong, kWrong, kRight, kRight}, 4), std::nullopt);
  EXPECT_EQ(FindAgreedOffset({kWrong, kWrong}, 4), std::nullopt) << "two are not measured yet";
  EXPECT_EQ(FindAgreedOffset({kWrong}, 1), std::nullopt);
}

}  // namespace
}  // namespace appendfs
