#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "common/activity_text.h"
#include "master/activity/activity_monitor.h"
#include "tests/common/fake_time.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

TEST(AppendTallyTest, ManySmallRows_KeepsTheBusiestFileAndWriterInBoundedMemory) {
  constexpr uint64_t kRounds = 5000;
  AppendTally tally;
  for (uint64_t id = 10; id < 10 + kRounds; ++id) {
    tally.Add({.file = 1, .writer = id, .bytes = 1});
    tally.Add({.file = id, .writer = 2, .bytes = 1});
    tally.Add({.file = id, .writer = id, .bytes = 5});
  }
  EXPECT_LE(tally.Rows().size(), AppendTally::kMaxRows);
  tally.Shrink(1);
  EXPECT_THAT(tally.Rows(),
              testing::UnorderedElementsAre(testing::FieldsAre(1, 0, kRounds),
                                            testing::FieldsAre(0, 2, kRounds),
                                            testing::FieldsAre(testing::_, testing::_, 5)));
}

TEST(ActivityWindowTest, Storm_IsFirstAtItsStart_AndListedUntilItLeavesTheWindow) {
  using std::chrono::seconds;
  ActivityWindow window(seconds(0));
  for (int second = 0; second < 300; ++second)
    window.AddBytes(InodeId(2), "steady", 1000, seconds(second));
  window.AddBytes(InodeId(3), "stormy", 50'000, seconds(299));
  v1::Activity activity = window.Rank(seconds(300));
  ASSERT_EQ(activity.logs_size(), 2);
  EXPECT_EQ(activity.logs(0).log_id(), 3u);
  EXPECT_EQ(activity.hosts(0).name(), "stormy");
  EXPECT_EQ(activity.logs(1).byte_rate(), 1000u);
  EXPECT_EQ(activity.logs(1).bytes(), 300'000u);

  activity = window.Rank(seconds(590));
  ASSERT_EQ(activity.logs_size(), 2);
  EXPECT_EQ(activity.logs(0).byte_rate(), 0u);
  EXPECT_EQ(activity.logs(0).bytes(), 50'000u);
  EXPECT_TRUE(window.Rank(seconds(610)).logs().empty());
}

TEST(ActivityWindowTest, RefusedLog_IsListedBesideBusierOnes_UntilItIsAcceptedOrQuiet) {
  const Duration now{};
  ActivityWindow window(now);
  for (uint64_t log = 10; log < 50; ++log)
    for (uint64_t host = 1; host <= 5; ++host)
      window.AddBytes(InodeId(log), StrCat("web", host), host, now);
  window.AddRefusal(InodeId(2), "db1", v1::QUOTA_EXCEEDED, now);
  window.AddRefusal(InodeId(3), "db2", v1::NO_SPACE, now);
  window.ClearRefusal(InodeId(3));
  const v1::Activity activity = window.Rank(now);
  ASSERT_EQ(activity.logs_size(), ActivityWindow::kMaxListed + 1);
  EXPECT_EQ(LogHostsText(activity.logs(0)), "web5, web4, web3 and 2 more");
  EXPECT_EQ(LogStateText(*activity.logs().rbegin()), "over quota");
  EXPECT_EQ(LogHostsText(*activity.logs().rbegin()), "db1");
  EXPECT_TRUE(window.Rank(2 * ActivityWindow::kLength).logs().empty());
}

TEST(LogPathFinderTest, LargeNamespace_IsScannedInParts_AndOnlyAfterARename) {
  TinyNamespace ns;
  for (int i = 0; i < 25; ++i) ns.Make(kRoot, StrCat("file", i));
  const uint64_t web = ns.Make(kRoot, "web", v1::DIRECTORY), log = ns.Make(web, "a.log");
  LogPathFinder finder(/*max_entries=*/10);
  const auto find = [&] {
    for (int calls = 1;; ++calls) {
      v1::Activity activity;
      const auto found = activity.add_logs();
      found->set_log_id(log);
      EXPECT_TRUE(finder.FillPaths(ns.tables(), activity).ok());
      if (!activity.is_finding_paths() || calls == 10)
        return StrCat(calls, " ", found->path(), " ", LogStateText(*found));
    }
  };
  EXPECT_EQ(find(), "3 /web/a.log ");
  ns.Run(ns.RenameOp(kRoot, "web", kRoot, "www"));
  EXPECT_EQ(find(), "1 /www/a.log ");
  ns.Run(ns.RenameOp(web, "a.log", web, "b.log"));
  EXPECT_EQ(find(), "3 /www/b.log ");
  ns.Run(ns.UnlinkOp(web, "b.log"));
  EXPECT_EQ(find(), "1 /www/b.log removed");
  ns.Run(ns.UnlinkOp(kRoot, "www", /*directory=*/true));
  EXPECT_EQ(find(), "1 .../b.log removed");
}

TEST(ActivityMonitorTest, Host_IsTheReportedName_OrFromTheDescription_OrTheAddress) {
  const auto host_of = [](const std::string& description, std::string_view host) {
    TinyNamespace ns;
    FakeClock clock;
    ActivityMonitor monitor(clock);
    v1::MetaOp open;
    open.mutable_open_session()->set_description(description);
    v1::HeartbeatRequest heartbeat;
    v1::AppendReport::Row& row = *heartbeat.mutable_appends()->add_rows();
    row.set_client_id(ns.Run(open).id());
    row.set_inode(ns.Make(kRoot, "log"));
    row.set_bytes(1);
    monitor.OnClient(ns.tables(), ClientId(row.client_id()), host, "192.0.2.1:4000");
    monitor.OnHeartbeat(ns.tables(), heartbeat);
    return LogHostsText(monitor.Report(ns.tables(), {}).value().logs(0));
  };
  EXPECT_EQ(host_of("billing", "web1"), "web1");
  EXPECT_EQ(host_of("mount /logs on disk on web2", ""), "web2");
  EXPECT_EQ(host_of("appendfs (pid 7) on web3", ""), "web3");
  EXPECT_EQ(host_of("billing on demand", ""), "192.0.2.1");
}

TEST(ActivityMonitorTest, OlderOrDeadServer_IsUnreported_ButNotAnIdleOne) {
  TinyNamespace ns;
  FakeClock clock;
  ActivityMonitor monitor(clock);
  v1::ListServersResponse servers;
  for (const std::string name : {"idle", "dead"}) {
    v1::ServerInfo& server = *servers.add_servers();
    server.set_server_id(servers.servers_size());
    server.set_address(name);
    server.set_alive(name != "dead");
    v1::HeartbeatRequest heartbeat;
    heartbeat.set_server_id(server.server_id());
    heartbeat.mutable_appends();
    monitor.OnHeartbeat(ns.tables(), heartbeat);
  }
  EXPECT_THAT(monitor.Report(ns.tables(), servers).value().unreported_servers(),
              testing::ElementsAre("dead"));
}

}  // namespace
}  // namespace appendfs
