// Tests automatic purging of the trash, and users' requests to list, restore and purge it.

#include <gmock/gmock.h>

#include "absl/synchronization/notification.h"
#include "master/jobs/trash.h"
#include "tests/master/jobs/job_fixture.h"
#include "tests/master/recording_events.h"

namespace appendfs {
namespace {

using std::chrono::hours;
using std::chrono::minutes;

// Counts reads of inode records.
class LogThatCountsReads final : public MetaLog {
 public:
  explicit LogThatCountsReads(MetaLog& log) : log_(log) {}
  void Propose(v1::MetaOp op, Done done) override { log_.Propose(std::move(op), std::move(done)); }
  std::unique_ptr<KeyValueReader> Snapshot() const override {
    return std::make_unique<Reader>(log_.Snapshot(), reads);
  }

  mutable std::atomic<int> reads = 0;

 private:
  class Reader final : public KeyValueReader {
   public:
    Reader(std::unique_ptr<KeyValueReader> tables, std::atomic<int>& reads)
        : tables_(std::move(tables)), reads_(reads) {}
    absl::StatusOr<std::optional<std::string>> Get(Table table,
                                                   std::string_view key) const override {
      reads_ += table == Table::kInodes ? 1 : 0;
      return tables_->Get(table, key);
    }
    absl::Status Scan(
        Table table, std::string_view prefix, std::string_view from,
        const std::function<bool(std::string_view, std::string_view)>& visit) const override {
      return tables_->Scan(table, prefix, from, visit);
    }

   private:
    const std::unique_ptr<KeyValueReader> tables_;
    std::atomic<int>& reads_;
  };

  MetaLog& log_;
};

class TrashJobTest : public JobFixture {
 protected:
  TrashJobTest() {
    client_ = OpenSession(*opened_.log);
    BecomeLeader();
    v1::SetTrashRequest keep;
    keep.set_keep_seconds(3600);
    EXPECT_TRUE(
        Await<v1::SetTrashResponse>([&](auto done) { trash_->Set(keep, std::move(done)); }).ok());
  }
  ~TrashJobTest() override { opened_.log->Stop(); }

  void BecomeLeader() {
    trash_ =
        std::make_unique<Trash>(log_, chunks_, clock_, policies_.emplace(machine_).trash, diary_);
    StartJob(*trash_, log_);
  }
  // Runs `call` with a callback, and returns the result that the callback receives.
  template <class Response, class Call>
  absl::StatusOr<Response> Await(Call call) {
    absl::StatusOr<Response> answer = absl::UnknownError("no answer");
    absl::Notification answered;
    call([&](absl::StatusOr<Response> result) {
      answer = std::move(result);
      answered.Notify();
    });
    answered.WaitForNotification();
    return answer;
  }
  uint64_t Remove(const std::string& name) {
    v1::MetaOp make = MakeFileOp(client_, ++sequence_, name);
    const uint64_t inode =
        ProposeAndWait(*opened_.log, make).value().make_node().entry().attributes().inode();
    // Give the file a sealed chunk of ten bytes.
    const uint64_t handle = Allocate(inode);
    v1::MetaOp op;
    op.mutable_begin_recovery()->set_handle(handle);
    op.mutable_begin_recovery()->set_epoch(2);
    EXPECT_FALSE(ProposeAndWait(*opened_.log, op).value().has_error());
    op.mutable_seal_chunk()->set_handle(handle);
    op.mutable_seal_chunk()->set_epoch(2);
    op.mutable_seal_chunk()->set_length(10);
    EXPECT_FALSE(ProposeAndWait(*opened_.log, op).value().has_error());
    v1::MetaOp unlink = UnlinkFileOp(client_, ++sequence_, name);
    unlink.set_now_ns(clock_.WallNanos());
    EXPECT_FALSE(ProposeAndWait(*opened_.log, unlink).value().has_error());
    return inode;
  }
  uint64_t RemoveOpenFile(const std::string& name) {
    v1::MetaOp make = MakeFileOp(client_, ++sequence_, name);
    make.mutable_make_node()->set_open(true);
    const uint64_t inode =
        ProposeAndWait(*opened_.log, make).value().make_node().entry().attributes().inode();
    const v1::MetaOp unlink = UnlinkFileOp(client_, ++sequence_, name);
    EXPECT_FALSE(ProposeAndWait(*opened_.log, unlink).value().has_error());
    return inode;
  }
  std::vector<uint64_t> Listed(const std::string& path = "") {
    v1::ListTrashRequest request;
    request.set_path(path);
    std::vector<uint64_t> inodes;
    const auto page = trash_->List(request);
    EXPECT_TRUE(page.ok()) << page.status();
    for (const v1::TrashedFile& file : page->files()) inodes.push_back(file.inode());
    return inodes;
  }

  LogThatCountsReads log_{*opened_.log};
  RecordingEvents diary_;
  uint64_t client_ = 0, sequence_ = 0;
  std::unique_ptr<Trash> trash_;
};

TEST_F(TrashJobTest, Tick_PurgesWhatHasBeenKeptLongEnough) {
  const uint64_t first = Remove("a");
  clock_.Advance(minutes(30));
  const uint64_t second = Remove("b");
  Step();
  EXPECT_EQ(Listed(), (std::vector{first, second}));
  clock_.Advance(minutes(30));
  Step();
  EXPECT_EQ(Listed(), std::vector{second});
  EXPECT_EQ(chunks_.garbage().size(), 1u);
  clock_.Advance(hours(1));
  Step();
  EXPECT_TRUE(Listed().empty());
  EXPECT_EQ(chunks_.garbage().size(), 2u);
}

TEST_F(TrashJobTest, ManyExpired_ArePurgedInSmallSteps) {
  for (int i = 0; i < 250; ++i) Remove("f" + std::to_string(i));
  clock_.Advance(hours(2));
  std::vector<size_t> left;
  for (int step = 0; step < 3; ++step) {
    Step();
    left.push_back(Listed().size());
  }
  EXPECT_EQ(left, (std::vector<size_t>{150, 50, 0}));
}

TEST_F(TrashJobTest, MasterWhoseClockIsFarAhead_PurgesNothingForADay) {
  clock_.Advance(hours(10));
  const uint64_t file = Remove("a");
  Step();
  clock_.Advance(hours(1000));
  BecomeLeader();
  Step();
  EXPECT_EQ(Listed(), std::vector{file});
  ASSERT_EQ(diary_.events().size(), 1u);
  EXPECT_EQ(diary_.events()[0].kind, "clock-leapt");
  v1::PurgeTrashRequest old;
  old.set_older_than_ms(7 * 24 * 3'600'000);
  EXPECT_EQ(Await<v1::PurgeTrashResponse>([&](auto done) {
              trash_->Purge(old, std::move(done));
            })->files(),
            0u);
  clock_.Advance(hours(25));
  Step();
  EXPECT_TRUE(Listed().empty());
  EXPECT_EQ(diary_.events().size(), 1u);
}

TEST_F(TrashJobTest, SavedTimeOfADisabledTrash_IsNotTakenForAClockJump) {
  clock_.Advance(hours(10));
  Remove("a");
  Step();
  clock_.Advance(hours(2));
  EXPECT_TRUE(Await<v1::SetTrashResponse>([&](auto done) {
                trash_->Set(v1::SetTrashRequest(), std::move(done));
              }).ok());
  Step();
  ASSERT_TRUE(Listed().empty());
  clock_.Advance(hours(1000));
  BecomeLeader();
  Step();
  EXPECT_TRUE(diary_.events().empty());
}

TEST_F(TrashJobTest, Purge_ByPathAndAge_LeavesTheRest) {
  Remove("a");
  clock_.Advance(minutes(15));
  const uint64_t b = Remove("b"), c = Remove("c");
  v1::PurgeTrashRequest request;
  request.set_older_than_ms(60'000);
  auto purge = [&] {
    return Await<v1::PurgeTrashResponse>(
        [&](auto done) { trash_->Purge(request, std::move(done)); });
  };
  EXPECT_EQ(purge()->files(), 1u);
  EXPECT_EQ(Listed(), (std::vector{b, c}));
  request.clear_older_than_ms();
  request.set_path("/b");
  EXPECT_EQ(purge()->files(), 1u);
  EXPECT_EQ(Listed(), std::vector{c});
  EXPECT_EQ(Listed("/b"), std::vector<uint64_t>());
}

TEST_F(TrashJobTest, Restore_AnswersWhereItIsAndWhatChanged) {
  v1::RestoreTrashRequest request;
  request.set_inode(Remove("a"));
  const auto restored =
      Await<v1::RestoredFile>([&](auto done) { trash_->Restore(request, std::move(done)); });
  ASSERT_TRUE(restored.ok()) << restored.status();
  EXPECT_EQ(restored->path(), "/a");
  EXPECT_EQ(restored->changed_size(), 2);
  EXPECT_TRUE(Listed().empty());
}

TEST_F(TrashJobTest, List_WithOpenFiles_PagesThroughThemAndThenTheTrash) {
  const uint64_t closed = Remove("closed");
  std::vector<uint64_t> expected;
  for (int i = 0; i < 1001; ++i) expected.push_back(RemoveOpenFile("f" + std::to_string(i)));
  expected.push_back(closed);
  v1::ListTrashRequest request;
  request.set_include_open(true);
  std::vector<uint64_t> listed;
  do {
    const v1::ListTrashResponse page = trash_->List(request).value();
    for (const v1::TrashedFile& file : page.files()) listed.push_back(file.inode());
    request.set_after(page.next());
  } while (!request.after().empty());
  EXPECT_EQ(listed, expected);
  EXPECT_EQ(Listed(), std::vector{closed});
}

// The trash can contain a million retained files for a year, so it must not rescan them on every
// tick.
TEST_F(TrashJobTest, RetainedFiles_AreRescannedOnceAnHour) {
  v1::MetaOp limit;  // so that new files are charged to the directory's policy
  limit.mutable_set_quota()->set_inode(1);
  limit.mutable_set_quota()->set_max_files(1000);
  ASSERT_FALSE(ProposeAndWait(*opened_.log, limit)->has_error());
  const std::vector<uint64_t> kept = {Remove("a"), Remove("b")};
  v1::MetaOp keep;
  keep.mutable_set_retention()->set_inode(1);
  keep.mutable_set_retention()->set_keep_seconds(1'000'000);
  ASSERT_FALSE(ProposeAndWait(*opened_.log, keep)->has_error());
  clock_.Advance(minutes(1));
  ASSERT_FALSE(ProposeAndWait(*opened_.log, MakeFileOp(client_, ++sequence_, "c"))->has_error());
  v1::MetaOp unlink = UnlinkFileOp(client_, ++sequence_, "c");  // an empty file is not retained
  unlink.set_now_ns(clock_.WallNanos());
  ASSERT_FALSE(ProposeAndWait(*opened_.log, unlink)->has_error());
  clock_.Advance(hours(2));
  Step();
  EXPECT_EQ(Listed(), kept);
  log_.reads = 0;
  Step();
  Step();
  EXPECT_EQ(log_.reads, 0);
  clock_.Advance(hours(2));
  Step();
  EXPECT_EQ(log_.reads, 2);
  EXPECT_EQ(Listed(), kept);
}

TEST_F(TrashJobTest, LowSpace_PurgesTheOldestEarly_AndNoMoreThanNeeded) {
  Remove("a");
  clock_.Advance(std::chrono::seconds(1));
  Remove("b");
  clock_.Advance(std::chrono::seconds(1));
  const uint64_t last = Remove("c");
  chunks_.SetSpace({.shortage = {.bytes = 14}});  // each file has 10 bytes
  Step();
  EXPECT_EQ(Listed(), std::vector{last});
  Step();
  EXPECT_EQ(Listed(), std::vector{last}) << "servers take their time to delete";
  clock_.Advance(minutes(1));
  Step();
  EXPECT_TRUE(Listed().empty());
}

TEST_F(TrashJobTest, SpaceFromExpiredFiles_IsWaitedFor) {
  Remove("a");
  clock_.Advance(hours(2));
  const uint64_t later = Remove("b");
  chunks_.SetSpace({.shortage = {.bytes = 7}});
  Step();
  Step();
  EXPECT_EQ(Listed(), std::vector{later});
}

TEST_F(TrashJobTest, WhileDeletionIsSuspended_NothingIsPurgedEarly) {
  const uint64_t file = Remove("a");
  chunks_.SetSpace({.shortage = {.bytes = 7}, .is_reclaiming = false});
  Step();
  chunks_.SetSpace({.shortage = {.bytes = 7}});
  Step();
  EXPECT_EQ(Listed(), std::vector{file}) << "what was purged before is deleted only now";
  clock_.Advance(minutes(1));
  Step();
  EXPECT_TRUE(Listed().empty());
}

TEST_F(TrashJobTest, OnlyEarlyPurges_EmitAnEvent) {
  Remove("a");
  clock_.Advance(hours(2));
  Step();
  ASSERT_TRUE(Listed().empty());
  EXPECT_TRUE(diary_.events().empty()) << "its time had come";
  Remove("b");
  Remove("c");
  chunks_.SetSpace({.shortage = {.bytes = 14}});
  Step();
  const std::vector<ClusterEvent> events = diary_.events();
  ASSERT_EQ(events.size(), 1u);
  EXPECT_EQ(events[0].kind, "trash-purged-early");
  EXPECT_EQ(events[0].level, ClusterEvent::Level::kWarning);
  EXPECT_THAT(events[0].text, ::testing::HasSubstr("2 files"));
}

// Such a file expires earlier than those that were purged early, so its key is before the scan
// position.
TEST_F(TrashJobTest, ShorterExpiryDuringLowSpace_IsPurgedSoon) {
  Remove("a");
  chunks_.SetSpace({.shortage = {.bytes = 14}});
  Step();
  ASSERT_TRUE(Listed().empty());
  v1::SetTrashRequest keep;
  keep.set_keep_seconds(60);
  ASSERT_TRUE(
      Await<v1::SetTrashResponse>([&](auto done) { trash_->Set(keep, std::move(done)); }).ok());
  Remove("b");
  clock_.Advance(minutes(2));
  Step();
  EXPECT_TRUE(Listed().empty());
}

TEST_F(TrashJobTest, FewInodes_PurgesOnlyTheMissingChunks) {
  Remove("a");
  Remove("b");
  clock_.Advance(std::chrono::seconds(1));
  const uint64_t last = Remove("c");
  chunks_.SetSpace({.shortage = {.chunks = 2}});
  Step();
  EXPECT_EQ(Listed(), std::vector{last});
}

}  // namespace
}  // namespace appendfs
