// Tests what retention forbids, for how long, and what it still allows.

#include "master/state/retention.h"

#include <gmock/gmock.h>

#include "master/state/accepted_batches.h"
#include "master/state/retention_list.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/master/state/retention_fixture.h"

namespace appendfs {
namespace {

using ::testing::HasSubstr;

TEST_F(RetentionTest, File_CannotBeRemovedBeforeItExpires) {
  FileOf(kRoot, "new");
  const v1::MetaResult refused = ns_.Run(ns_.UnlinkOp(below_, "a.log"));
  EXPECT_EQ(refused.error().reason(), v1::NOT_PERMITTED);
  EXPECT_THAT(refused.error().message(), HasSubstr("'a.log' is retained for another 1m40s"));
  EXPECT_THAT(refused.error().message(), HasSubstr("'/audit' retains files for 1m40s"));
  const std::vector<v1::MetaOp> attempts = {
      ns_.RenameOp(below_, "a.log", kRoot, "away"),
      ns_.RenameOp(kRoot, "new", below_, "a.log"),
      ns_.RenameOp(kRoot, "new", below_, "a.log", TinyNamespace::kExchange),
      ns_.RenameOp(audit_, "below", kRoot, "below"),
      ns_.LinkOp(file_, kRoot, "link"),
  };
  for (const v1::MetaOp& attempt : attempts)
    EXPECT_EQ(ns_.ReasonRun(attempt), v1::NOT_PERMITTED) << attempt.ShortDebugString();
  Pass(kKeep);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(below_, "a.log")), v1::NOT_PERMITTED)
      << "the file waits for one extra step of the clock";
  Pass(1);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(below_, "a.log", kRoot, "away")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(kRoot, "away")), v1::REASON_UNSPECIFIED);
}

TEST_F(RetentionTest, LogRotation_WorksWithinTheDirectory) {
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(below_, "a.log", below_, "a.log.1")),
            v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(below_, "a.log.1", audit_, "old")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.LinkOp(file_, below_, "link")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(below_, "link")), v1::NOT_PERMITTED);
  FileOf(below_, "a.log");
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(below_, "a.log", audit_, "old")), v1::NOT_PERMITTED);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(below_, "a.log", audit_, "old", TinyNamespace::kExchange)),
            v1::REASON_UNSPECIFIED);
}

TEST_F(RetentionTest, RetainingDirectory_CannotBeMovedOrRemoved) {
  const uint64_t top = ns_.Make(kRoot, "top", v1::DIRECTORY);
  const uint64_t books = ns_.Make(top, "books", v1::DIRECTORY);
  ns_.Make(kRoot, "other", v1::DIRECTORY);
  EXPECT_EQ(Retain(books, kKeep), v1::REASON_UNSPECIFIED);
  const v1::MetaResult refused = ns_.Run(ns_.RenameOp(kRoot, "top", kRoot, "moved"));
  EXPECT_EQ(refused.error().reason(), v1::NOT_PERMITTED);
  EXPECT_THAT(refused.error().message(), HasSubstr("retain --local /top/books off"));
  for (const v1::MetaOp& attempt : {
           ns_.RenameOp(top, "books", top, "moved"),
           ns_.RenameOp(kRoot, "other", top, "books"),
           ns_.RenameOp(kRoot, "other", kRoot, "top", TinyNamespace::kExchange),
           ns_.UnlinkOp(top, "books", /*directory=*/true),
       })
    EXPECT_EQ(ns_.ReasonRun(attempt), v1::NOT_PERMITTED) << attempt.ShortDebugString();
  // Directories below it and next to it can still be renamed.
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(audit_, "below", audit_, "b")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "other", top, "other")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(Retain(books, 0, std::nullopt, /*may_shorten=*/true), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "top", kRoot, "moved")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(top, "books", true)), v1::REASON_UNSPECIFIED);
}

// `rm -r` triggers this check for each directory, and there may be a policy for each of ten
// thousand hosts.
TEST_F(RetentionTest, EmptyDirectory_IsCheckedWithoutScanningOtherPolicies) {
  class NotScanned final : public KeyValueReader {
   public:
    explicit NotScanned(const KeyValueReader& tables) : tables_(tables) {}
    absl::StatusOr<std::optional<std::string>> Get(Table table,
                                                   std::string_view key) const override {
      return tables_.Get(table, key);
    }
    absl::Status Scan(
        Table, std::string_view, std::string_view,
        const std::function<bool(std::string_view, std::string_view)>&) const override {
      return MakeError(v1::INPUT_OUTPUT, "nothing is to be scanned");
    }

   private:
    const KeyValueReader& tables_;
  };
  const InodeId empty(ns_.Make(below_, "empty", v1::DIRECTORY));
  const uint64_t keeps = ns_.Make(below_, "keeps", v1::DIRECTORY);
  EXPECT_EQ(Retain(keeps, kKeep), v1::REASON_UNSPECIFIED);
  const NotScanned tables(ns_.tables());
  EXPECT_TRUE(CheckMayMove(tables, empty).ok());
  EXPECT_TRUE(HasReason(CheckMayMove(tables, InodeId(keeps)), v1::NOT_PERMITTED));
}

// The subtree is charged to the new policy in batches, and only after all earlier counts have
// finished.
TEST_F(RetentionTest, WholeTree_IsKeptBeforeItIsCounted) {
  const uint64_t books = ns_.Make(kRoot, "books", v1::DIRECTORY);
  const uint64_t year = ns_.Make(books, "2026", v1::DIRECTORY), file = FileOf(year, "a");
  FileOf(kRoot, "new");
  EXPECT_EQ(Retain(books, kKeep), v1::REASON_UNSPECIFIED);
  for (const v1::MetaOp& attempt :
       {ns_.UnlinkOp(year, "a"), ns_.RenameOp(year, "a", kRoot, "a"),
        ns_.RenameOp(kRoot, "new", year, "a"),
        ns_.RenameOp(kRoot, "new", year, "a", TinyNamespace::kExchange)})
    EXPECT_EQ(ns_.ReasonRun(attempt), v1::NOT_PERMITTED) << attempt.ShortDebugString();
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(year, "a", year, "b")), v1::REASON_UNSPECIFIED);

  const uint64_t top = ns_.Make(kRoot, "top", v1::DIRECTORY);
  const uint64_t moved = ns_.Make(top, "moved", v1::DIRECTORY);
  FileOf(moved, "c");
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "top", audit_, "top")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(moved, "c")), v1::NOT_PERMITTED);
  CountAll(ns_);
  EXPECT_TRUE(ns_.Exists(file));
  CheckQuotas(ns_, true);
}

TEST_F(RetentionTest, MovedIn_IsKeptFromThenOn) {
  FileOf(kRoot, "new");
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "new", audit_, "new")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(audit_, "new", kRoot, "new")), v1::NOT_PERMITTED);
}

TEST_F(RetentionTest, AutoSealedFile_CannotMoveToWhereItCouldGrow) {
  const uint64_t daily = ns_.Make(audit_, "daily", v1::DIRECTORY), file = FileOf(daily, "a");
  EXPECT_EQ(Retain(daily, 10, /*seal_after=*/1), v1::REASON_UNSPECIFIED);
  ns_.Make(audit_, "new");
  CountAll(ns_);
  Pass(5);
  EXPECT_FALSE(MayGrow(file).ok());
  for (const v1::MetaOp& attempt :
       {ns_.RenameOp(daily, "a", audit_, "a"), ns_.LinkOp(file, audit_, "a"),
        ns_.RenameOp(daily, "a", audit_, "new", TinyNamespace::kExchange)})
    EXPECT_EQ(ns_.ReasonRun(attempt), v1::NOT_PERMITTED) << attempt.ShortDebugString();
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(daily, "a", daily, "b")), v1::NOT_PERMITTED);
}

TEST_F(RetentionTest, AnotherNameElsewhere_DoesNotFree) {
  const uint64_t both = FileOf(kRoot, "both");
  EXPECT_EQ(ns_.ReasonRun(ns_.LinkOp(both, kRoot, "other")), v1::REASON_UNSPECIFIED);
  const v1::MetaResult refused = ns_.Run(ns_.RenameOp(kRoot, "both", audit_, "both"));
  EXPECT_EQ(refused.error().reason(), v1::NOT_PERMITTED);
  EXPECT_THAT(refused.error().message(), HasSubstr("hard links both inside and outside"));
  ns_.Make(audit_, "new");
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "both", audit_, "new", TinyNamespace::kExchange)),
            v1::NOT_PERMITTED);
}

TEST_F(RetentionTest, AnotherNameElsewhereSinceBefore_DoesNotFree) {
  const uint64_t books = ns_.Make(kRoot, "books", v1::DIRECTORY), file = FileOf(books, "a");
  EXPECT_EQ(ns_.ReasonRun(ns_.LinkOp(file, kRoot, "other")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(Retain(books, kKeep, /*seal_after=*/1), v1::REASON_UNSPECIFIED);
  CountAll(ns_);
  Pass(5);
  EXPECT_FALSE(MayGrow(file).ok());
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(kRoot, "other", kRoot, "another")), v1::REASON_UNSPECIFIED);
  v1::MetaOp limit;  // recounts all entries in the root
  limit.mutable_set_quota()->set_inode(kRoot);
  limit.mutable_set_quota()->set_max_files(1000);
  EXPECT_FALSE(ns_.Run(limit).has_error());
  CountAll(ns_);
  EXPECT_FALSE(MayGrow(file).ok());
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(books, "a")), v1::NOT_PERMITTED);
}

TEST_F(RetentionTest, WhatHoldsNoData_IsFree) {
  ns_.Make(audit_, "empty");
  ns_.Make(audit_, "link", v1::SYMLINK);
  ns_.Make(audit_, "directory", v1::DIRECTORY);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(audit_, "empty")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(audit_, "link")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(audit_, "directory", kRoot, "directory")),
            v1::REASON_UNSPECIFIED);
}

TEST_F(RetentionTest, UnfinishedCopy_IsFreeUntilItIsWhole) {
  const auto copy = [&](const std::string& name) {
    v1::MetaOp make = ns_.MakeOp(audit_, name);
    make.mutable_make_node()->set_unfinished(true);
    const uint64_t file = ns_.Run(make).make_node().entry().attributes().inode();
    ns_.Allocate(file);
    return file;
  };
  copy("a.put-1");
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(audit_, "a.put-1")), v1::REASON_UNSPECIFIED);
  copy("a.put-1");
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(audit_, "a.put-1", audit_, "a")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(audit_, "a")), v1::NOT_PERMITTED);
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(audit_, "a", audit_, "a.put-1")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(audit_, "a.put-1")), v1::NOT_PERMITTED);
  copy("tomorrow.log");
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(audit_, "tomorrow.log")), v1::NOT_PERMITTED)
      << "others may have written to it";
  const uint64_t linked = copy("b.put-1");
  EXPECT_EQ(ns_.ReasonRun(ns_.LinkOp(linked, audit_, "b")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(audit_, "b.put-1")), v1::NOT_PERMITTED);
}

TEST_F(RetentionTest, AppendedAgain_PeriodRestartsWhenTheChunkIsSealed) {
  Pass(90);
  const uint64_t last = GetInode(ns_.tables(), InodeId(file_))->tail_handle();
  const uint64_t next = ns_.Allocate(file_, last);
  Pass(1000);
  const v1::MetaResult open = ns_.Run(ns_.UnlinkOp(below_, "a.log"));
  EXPECT_EQ(open.error().reason(), v1::NOT_PERMITTED);
  EXPECT_THAT(open.error().message(), HasSubstr("open for appends"));
  ns_.Seal(next, 5);
  Pass(100);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(below_, "a.log")), v1::NOT_PERMITTED);
  Pass(1);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(below_, "a.log")), v1::REASON_UNSPECIFIED);
}

TEST_F(RetentionTest, OpenedWithoutAnAppend_PeriodContinues) {
  Pass(90);
  const uint64_t last = GetInode(ns_.tables(), InodeId(file_))->tail_handle();
  ns_.Seal(ns_.Allocate(file_, last), 0);
  Pass(11);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(below_, "a.log")), v1::REASON_UNSPECIFIED);
}

TEST_F(RetentionTest, ClocksAndTimesOfFiles_FreeNothing) {
  v1::MetaOp touch;
  ns_.AssignMutationId(*touch.mutable_set_attributes()->mutable_mutation());
  touch.mutable_set_attributes()->set_inode(file_);
  touch.mutable_set_attributes()->set_mtime_ns(0);
  touch.mutable_set_attributes()->set_atime_ns(0);
  EXPECT_FALSE(ns_.Run(touch).has_error());
  ns_.SetTime(10 * kYear * 1'000'000'000);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(below_, "a.log")), v1::NOT_PERMITTED);
}

TEST_F(RetentionTest, Period_CanOnlyBeShortenedByRoot) {
  EXPECT_EQ(Retain(audit_, kKeep - 1), v1::NOT_PERMITTED);
  EXPECT_EQ(Retain(audit_, 0), v1::NOT_PERMITTED);
  EXPECT_EQ(Retain(audit_, 2 * kKeep, 50), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(Retain(audit_, std::nullopt, 51), v1::NOT_PERMITTED);
  EXPECT_EQ(Retain(audit_, std::nullopt, 0), v1::NOT_PERMITTED);
  EXPECT_EQ(Retain(audit_, std::nullopt, 49), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(Retain(audit_, 101 * kYear), v1::INVALID);
  EXPECT_EQ(Retain(file_, kKeep), v1::NOT_DIRECTORY);
  EXPECT_EQ(Retain(below_, std::nullopt, 10), v1::INVALID) << "nothing is kept there by itself";
  EXPECT_EQ(Retain(audit_, 0, std::nullopt, /*may_shorten=*/true), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(below_, "a.log")), v1::REASON_UNSPECIFIED);
}

TEST_F(RetentionTest, Nested_TheLongestPeriodApplies) {
  EXPECT_EQ(Retain(below_, 10), v1::REASON_UNSPECIFIED);
  CountAll(ns_);
  Pass(50);
  EXPECT_THAT(ns_.Run(ns_.UnlinkOp(below_, "a.log")).error().message(), HasSubstr("'/audit'"));
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(below_, "a.log", audit_, "a.log")), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(Retain(below_, 1000), v1::REASON_UNSPECIFIED);
  FileOf(below_, "b.log");
  EXPECT_EQ(ns_.ReasonRun(ns_.RenameOp(below_, "b.log", audit_, "b.log")), v1::NOT_PERMITTED);
}

TEST_F(RetentionTest, QuotaIsRemoved_FilesAreKept) {
  v1::MetaOp op;
  op.mutable_set_quota()->set_inode(audit_);
  op.mutable_set_quota()->set_max_files(10);
  EXPECT_FALSE(ns_.Run(op).has_error());
  op.mutable_set_quota()->set_remove(true);
  EXPECT_FALSE(ns_.Run(op).has_error());
  CountAll(ns_);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(below_, "a.log")), v1::NOT_PERMITTED);
}

TEST_F(RetentionTest, InTheTrashBeforeItIsKeptForLonger_StaysThere) {
  v1::MetaOp keep;
  keep.mutable_set_trash()->set_keep_seconds(100);
  ns_.Run(keep);
  Pass(kKeep + 1);
  EXPECT_FALSE(ns_.Run(ns_.UnlinkOp(below_, "a.log")).has_error());
  EXPECT_EQ(Retain(audit_, kYear), v1::REASON_UNSPECIFIED);
  v1::MetaOp purge;
  purge.mutable_purge_trash()->add_inodes(file_);
  EXPECT_EQ(ns_.Run(purge).id(), 0u);
  v1::MetaOp restore;
  restore.mutable_restore_trash()->set_inode(file_);
  restore.mutable_restore_trash()->set_path("/elsewhere");
  EXPECT_EQ(ns_.ReasonRun(restore), v1::NOT_PERMITTED);
  restore.mutable_restore_trash()->clear_path();
  EXPECT_EQ(ns_.ReasonRun(restore), v1::REASON_UNSPECIFIED);
}

TEST_F(RetentionTest, Sha256OfAChunk_IsNeverOverwritten) {
  const ChunkHandle handle(GetInode(ns_.tables(), InodeId(file_))->tail_handle());
  const auto note = [&](ChunkHandle chunk, const std::string& sha256) {
    v1::MetaOp op;
    v1::NoteDigestsOp::Item& item = *op.mutable_note_digests()->add_items();
    item.set_handle(chunk.value());
    item.set_sha256(sha256);
    EXPECT_EQ(ns_.ReasonRun(op), v1::REASON_UNSPECIFIED);
  };
  note(ChunkHandle(999), "of one that is gone");
  note(handle, "first");
  note(handle, "second");
  EXPECT_EQ((*FindChunk(ns_.tables(), handle))->sha256(), "first");
}

TEST_F(RetentionTest, DataLossUnderRetention_CanOnlyBeAcceptedByRoot) {
  const uint64_t free = ns_.Allocate(ns_.Make(kRoot, "free"));
  const uint64_t kept = GetInode(ns_.tables(), InodeId(file_))->tail_handle();
  EXPECT_TRUE(CheckMayLose(ns_.tables(), ChunkHandle(free)).ok());
  const absl::Status refused = CheckMayLose(ns_.tables(), ChunkHandle(kept));
  EXPECT_TRUE(HasReason(refused, v1::NOT_PERMITTED));
  EXPECT_THAT(std::string(refused.message()), HasSubstr("'/audit'"));
  EXPECT_TRUE(HasReason(CheckMayLoseAny(ns_.tables()), v1::NOT_PERMITTED));
  EXPECT_TRUE(CheckMayLoseAny(TinyNamespace().tables()).ok());
}

// --- sealed files --------------------------------------------------------------

TEST_F(RetentionTest, SealedFile_GetsNoChunkAndNoPrimary) {
  const uint64_t file = ns_.Make(kRoot, "b.log"), handle = ns_.Allocate(file);
  EXPECT_TRUE(MayGrow(file).ok());
  const v1::MetaResult sealed = SealFile(file);
  EXPECT_EQ(sealed.chunk().chunk().state(), v1::RECOVERING) << "another master goes on with it";
  EXPECT_EQ(sealed.chunk().chunk().epoch(), 2u);
  EXPECT_TRUE(HasReason(MayGrow(file), v1::NOT_PERMITTED));
  v1::MetaOp reopen;
  reopen.mutable_reopen_chunk()->set_handle(handle);
  reopen.mutable_reopen_chunk()->set_epoch(2);
  reopen.mutable_reopen_chunk()->set_primary_id(1);
  EXPECT_EQ(ns_.ReasonRun(reopen), v1::NOT_PERMITTED);
  EXPECT_EQ(ns_.ReasonRun(ns_.SealOp(handle, 2, 10)), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(ns_.ReasonRun(ns_.AllocateOp(file, handle, ns_.Reserve())), v1::NOT_PERMITTED);
  EXPECT_FALSE(SealFile(file).has_chunk());
  EXPECT_EQ(SealFile(audit_).error().reason(), v1::INVALID);
  EXPECT_EQ(ns_.ReasonRun(ns_.UnlinkOp(kRoot, "b.log")), v1::REASON_UNSPECIFIED);
}

// A fenced primary does not respond to the appending client, so the client learns the outcome from
// the master.
TEST_F(RetentionTest, SealedDuringAnAppend_ClientLearnsItsAcceptedBatches) {
  const ClientId client(ns_.client()), other(99);
  const uint64_t file = ns_.Make(kRoot, "b.log"), handle = ns_.Allocate(file);
  SealFile(file);
  const auto accepted = [&](ClientId of) {
    return AcceptedBatches(ns_.tables(), InodeId(file), of);
  };
  EXPECT_TRUE(HasReason(accepted(client).status(), v1::NOT_READY));
  v1::MetaOp seal = ns_.SealOp(handle, 2, 10);
  v1::ClientMemory& memory = *seal.mutable_seal_chunk()->mutable_memory()->add_clients();
  memory.set_client_id(client.value());
  v1::ClientMemory::Outcome& outcome = *memory.add_outcomes();
  outcome.set_sequence(7);
  outcome.set_length(10);
  EXPECT_EQ(ns_.ReasonRun(seal), v1::REASON_UNSPECIFIED);
  ASSERT_EQ(accepted(client)->outcomes_size(), 1);
  EXPECT_EQ(accepted(client)->outcomes(0).sequence(), 7u);
  EXPECT_EQ(accepted(other)->outcomes_size(), 0);
}

// The last chunk of an auto-sealed file stays parked, and is never actually sealed.
TEST_F(RetentionTest, AutoSealed_ClientLearnsItsAcceptedBatches) {
  const uint64_t file = ns_.Make(kRoot, "b.log"), handle = ns_.Allocate(file);
  EXPECT_EQ(ns_.ReasonRun(ns_.RecoverOp(handle, 2)), v1::REASON_UNSPECIFIED);
  v1::MetaOp park;
  park.mutable_park_chunk()->set_handle(handle);
  park.mutable_park_chunk()->set_epoch(2);
  park.mutable_park_chunk()->set_length(10);
  park.mutable_park_chunk()->mutable_memory()->add_clients()->set_client_id(ns_.client());
  park.mutable_park_chunk()->mutable_memory()->mutable_clients(0)->add_outcomes();
  EXPECT_EQ(ns_.ReasonRun(park), v1::REASON_UNSPECIFIED);
  EXPECT_EQ(AcceptedBatches(ns_.tables(), InodeId(file), ClientId(ns_.client()))->outcomes_size(),
            1);
}

TEST_F(RetentionTest, SealAfter_RefusesLateAppends) {
  EXPECT_EQ(Retain(audit_, std::nullopt, 10), v1::REASON_UNSPECIFIED);
  ns_.Make(audit_, "empty");
  Pass(10);
  EXPECT_TRUE(MayGrow(file_).ok());
  Pass(1);
  EXPECT_TRUE(HasReason(MayGrow(file_), v1::NOT_PERMITTED));
  EXPECT_TRUE(MayGrow(ns_.Find(audit_, "empty")).ok()) << "it was never appended to";
}

TEST_F(RetentionTest, List_ReportsPoliciesAndTheStatusOfAFile) {
  EXPECT_EQ(Retain(below_, 10, 5), v1::REASON_UNSPECIFIED);
  v1::GetRetentionResponse list = ListRetention(ns_.tables(), "").value();
  ASSERT_EQ(list.directories_size(), 2);
  EXPECT_EQ(list.directories(0).path(), "/audit");
  EXPECT_TRUE(list.directories(1).counting());
  EXPECT_FALSE(list.has_file());
  CountAll(ns_);
  Pass(30);
  list = ListRetention(ns_.tables(), "/audit/below/a.log").value();
  ASSERT_EQ(list.directories_size(), 2);
  EXPECT_EQ(list.directories(0).path(), "/audit/below");
  EXPECT_EQ(list.directories(0).seal_after_seconds(), 5u);
  EXPECT_TRUE(list.file().sealed());
  EXPECT_FALSE(list.file().open());
  EXPECT_EQ(list.file().left_seconds(), 71u);
}

}  // namespace
}  // namespace appendfs
