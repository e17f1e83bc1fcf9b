#include "master/server/master_link_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "common/str_cat.h"
#include "tests/common/fake_time.h"

namespace appendfs {
namespace {

// The tables of three masters that probe each other. The first is the leader.
class MasterLinkTableTest : public ::testing::Test {
 protected:
  static constexpr int kMasters = 3;
  static constexpr Duration kRound = std::chrono::milliseconds(500);

  // Runs the probes, and returns every link that the leader has listed as broken meanwhile.
  std::set<std::string> RunFor(int seconds) {
    std::set<std::string> seen;
    for (int round = 0; round < 2 * seconds; ++round) {
      clock_.Advance(kRound);
      for (int from = 0; from < kMasters; ++from)
        if (from != down_) RunRound(from);
      if (each_round_) each_round_();
      seen.merge(Broken());
    }
    return seen;
  }
  void RunRound(int from) {
    const Duration now = clock_.Monotonic();
    tables_[from].Update(addresses_[from], addresses_);
    for (int to = 0; to < kMasters; ++to) {
      if (to == from) continue;
      const bool responds = to != down_ && std::set{from, to} != cut_;
      MasterProbe::Result& result = results_[from][to];
      if (responds != result.responded || now - result.period.ended > kRound)
        result.period.began = now;
      result = {responds, {result.period.began, now}, {}};
      if (responds) tables_[to].FillAnswer(result.answer);
      tables_[from].OnProbe(addresses_[to], result);
    }
  }
  // Reports to a follower that a client has failed to reach master `to` since `since`.
  void Report(const std::string& host, int to, Duration since) {
    v1::BrokenLink link;
    link.set_to(addresses_[to]);
    const Duration now = clock_.Monotonic();
    *link.mutable_failing() = ProbePeriod{since, now}.ToAges(now);
    tables_[1].OnClientReport(host, link);
  }
  v1::ListMastersResponse List() const {
    v1::ListMastersResponse list;
    for (const std::string& address : addresses_)
      list.add_masters()->mutable_member()->set_address(address);
    tables_[0].FillList(list);
    return list;
  }
  std::set<std::string> Broken() const {
    std::set<std::string> links;
    const v1::ListMastersResponse list = List();
    for (const v1::BrokenLink& link : list.broken_links())
      links.insert(StrCat(link.from(), "-", link.to()));
    return links;
  }

  using Links = std::set<std::string>;
  FakeClock clock_;
  const std::vector<std::string> addresses_ = {"m0", "m1", "m2"};
  MasterLinkTable tables_[kMasters] = {MasterLinkTable(clock_), MasterLinkTable(clock_),
                                       MasterLinkTable(clock_)};
  MasterProbe::Result results_[kMasters][kMasters];
  int down_ = -1;
  std::set<int> cut_;
  std::function<void()> each_round_;
};

TEST_F(MasterLinkTableTest, CutBetweenTwoMasters_IsListedOnceUntilItHeals) {
  for (const auto& [one, other] : {std::pair(0, 1), std::pair(0, 2), std::pair(1, 2)}) {
    EXPECT_EQ(RunFor(2), Links());
    cut_ = {one, other};
    EXPECT_EQ(RunFor(4), Links{StrCat("m", one, "-m", other)});
    EXPECT_TRUE(List().masters(other).running());
    cut_ = {};
    RunFor(2);
    EXPECT_EQ(Broken(), Links());
  }
}

TEST_F(MasterLinkTableTest, MasterDownAndBack_IsNoBrokenLink) {
  for (const int seconds : {1, 2, 3, 20}) {
    EXPECT_EQ(RunFor(10), Links());
    const Duration since = clock_.Monotonic();
    down_ = 2;
    each_round_ = [&] { Report("client", 2, since); };
    EXPECT_EQ(RunFor(seconds), Links());
    if (seconds >= 3) {
      EXPECT_FALSE(List().masters(2).running());
    }
    down_ = -1;
    each_round_ = nullptr;
  }
  EXPECT_EQ(RunFor(10), Links());
}

TEST_F(MasterLinkTableTest, ClientCutFromTheLeader_IsListedWhileItReports) {
  RunFor(2);
  const Duration since = clock_.Monotonic();
  each_round_ = [&] { Report("client", 0, since); };
  EXPECT_EQ(RunFor(1), Links());
  EXPECT_EQ(RunFor(2), Links{"client-m0"});
  each_round_ = nullptr;
  RunFor(4);
  EXPECT_EQ(Broken(), Links());
}

TEST_F(MasterLinkTableTest, ManyClients_AreBounded) {
  const Duration since = clock_.Monotonic();
  each_round_ = [&] {
    for (int host = 0; host < 1000; ++host) Report(StrCat("host", host), 0, since);
  };
  EXPECT_EQ(RunFor(5).size(), MasterLinkTable::kMaxClientLinks);
}

}  // namespace
}  // namespace appendfs
