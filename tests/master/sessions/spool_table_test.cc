#include "master/sessions/spool_table.h"

#include <gtest/gtest.h>

#include "tests/common/fake_time.h"

namespace appendfs {
namespace {

class SpoolTableTest : public ::testing::Test {
 protected:
  static constexpr Duration kPeriod = std::chrono::seconds(10);

  ClientId Add(uint64_t bytes) {
    const ClientId client(table_.size() + 1);
    table_.OnOpened(client, {});
    v1::SpoolFill fill;
    fill.set_bytes(bytes);
    fill.set_room_bytes(1000);
    fill.set_oldest_ms(0);
    fill.set_reports(1);
    table_.OnFill(client, fill, "web1");
    return client;
  }
  void Inherit(ClientId client, uint64_t through, std::string_view host, uint64_t reports = 1) {
    v1::InheritedSpool report;
    report.set_through_sequence(through);
    report.set_delivered(through == 0);
    report.set_reports(reports);
    table_.OnInherited(client, report, host);
  }
  size_t PassPeriod() {
    clock_.Advance(kPeriod);
    return table_.MarkSilent().size();
  }
  v1::SessionInfo::Delivery StateOf(ClientId client) {
    return table_.DeliveryOf(*table_.Find(client));
  }

  FakeClock clock_;
  SpoolTable table_{clock_, kPeriod};
};

TEST_F(SpoolTableTest, Backlog_IsWaitingThenStuckThenSilent) {
  const ClientId client = Add(5);
  EXPECT_EQ(StateOf(client), v1::SessionInfo::WAITING);
  clock_.Advance(kPeriod);
  table_.OnOwnerAlive(client, 0);
  EXPECT_EQ(StateOf(client), v1::SessionInfo::STUCK);
  EXPECT_FALSE(table_.Dismiss(client));
  PassPeriod();
  EXPECT_EQ(StateOf(client), v1::SessionInfo::SILENT);
  table_.Remove(client);
  EXPECT_EQ(table_.Summarize().ByteSizeLong(), 0u);
}

TEST_F(SpoolTableTest, Successor_DismissesOnlyWhatItHasDelivered) {
  const ClientId rebooted = Add(5), rolled_back = Add(5), cloned = Add(0);
  PassPeriod();
  Inherit(rebooted, 9, "web1");
  EXPECT_EQ(StateOf(rebooted), v1::SessionInfo::SILENT);
  Inherit(rebooted, 0, "web1");
  Inherit(rolled_back, 0, "web1", /*reports=*/0);
  Inherit(cloned, 0, "web2");
  EXPECT_EQ(StateOf(rebooted), v1::SessionInfo::DISMISSED);
  EXPECT_EQ(table_.ListUndelivered(10), (std::vector{rolled_back, cloned}));
}

TEST_F(SpoolTableTest, ImageOfAnIdleSpool_DismissesNothingAtTheNextLeader) {
  const ClientId client = Add(0);
  v1::SpoolFill fill;
  fill.set_reports(2);
  v1::SessionRecord record;
  *record.mutable_report() = table_.OnFill(client, fill, "web1").report();
  ASSERT_EQ(record.report().fill().reports(), 2u);
  table_.Remove(client);
  table_.Load(client, record);
  PassPeriod();
  Inherit(client, 0, "web1");
  EXPECT_EQ(StateOf(client), v1::SessionInfo::SILENT);
}

// A tick or summary that iterated over the silent spools would run into the test's timeout.
TEST_F(SpoolTableTest, ManySilentSpools_AreSummarizedFromTotals) {
  for (int i = 0; i < 100'000; ++i) Add(i == 70'000 ? 5 : 0);
  EXPECT_EQ(PassPeriod(), 100'000u);
  for (int i = 0; i < 20'000; ++i) {
    ASSERT_EQ(PassPeriod() + table_.FindExpired(kPeriod).size(), 0u);
    ASSERT_EQ(table_.Summarize().silent(), 100'000u);
  }
  const v1::SpoolStatus status = table_.Summarize();
  ASSERT_EQ(status.silent_hosts_size(), 10);
  EXPECT_EQ(status.silent_hosts(0).bytes(), 5u) << "a known backlog comes first";
}

}  // namespace
}  // namespace appendfs
