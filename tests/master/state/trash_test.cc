// Tests the trash in the state machine: what it keeps of a file, and how a file is restored.

#include "master/state/ops/trash_table.h"

#include <gmock/gmock.h>

#include "master/state/chunk_pages.h"
#include "master/state/directory_policy.h"
#include "master/state/expiry_rules.h"
#include "master/state/paths.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {
namespace {

class TrashTest : public ::testing::Test {
 protected:
  TrashTest() { Keep(100); }

  void Keep(uint64_t seconds) {
    v1::MetaOp op;
    op.mutable_set_trash()->set_keep_seconds(seconds);
    EXPECT_FALSE(ns_.Run(op).has_error());
  }
  v1::MetaResult Unlink(uint64_t parent, const std::string& name) {
    v1::MetaResult result = ns_.Run(ns_.UnlinkOp(parent, name));
    EXPECT_FALSE(result.has_error()) << result.error().message();
    return result;
  }
  v1::MetaResult Restore(uint64_t inode, const std::string& path = "") {
    v1::MetaOp op;
    op.mutable_restore_trash()->set_inode(inode);
    op.mutable_restore_trash()->set_path(path);
    return ns_.Run(op);
  }
  v1::MetaResult Purge(std::initializer_list<uint64_t> inodes) {
    v1::MetaOp op;
    for (uint64_t inode : inodes) op.mutable_purge_trash()->add_inodes(inode);
    return ns_.Run(op);
  }
  std::vector<TrashEntry> Trashed() {
    std::vector<TrashEntry> all;
    EXPECT_TRUE(ScanTrash(ns_.tables(), "", [&](TrashEntry& entry) {
                  all.push_back(entry);
                  return true;
                }).ok());
    return all;
  }

  TinyNamespace ns_;
};

TEST_F(TrashTest, Unlink_LastName_KeepsEverythingAndRecordsClientAndTime) {
  const uint64_t directory = ns_.Make(kRoot, "logs", v1::DIRECTORY);
  const uint64_t file = ns_.Make(directory, "a.log");
  const uint64_t handle = ns_.Allocate(file);
  ns_.Seal(handle, 500);
  EXPECT_EQ(Unlink(directory, "a.log").garbage_size(), 0);

  EXPECT_EQ(ns_.Find(directory, "a.log"), 0u);
  EXPECT_FALSE(ns_.Exists(file)) << "it is not found by its inode either";
  const auto trashed = Trashed();
  ASSERT_EQ(trashed.size(), 1u);
  EXPECT_EQ(trashed[0].inode.value(), file);
  EXPECT_EQ(trashed[0].record.path(), "/logs/a.log");
  EXPECT_EQ(trashed[0].record.deleted_by(), "test");
  EXPECT_EQ(trashed[0].record.deleted_ns(), ns_.now());
  EXPECT_EQ(trashed[0].until_ns, ns_.now() + 100'000'000'000);
  EXPECT_EQ(BytesOfTrashed(ns_.tables(), InodeId(file))->bytes, 500u);
  EXPECT_EQ(CountInodes(ns_.tables()).value(), 3u);
}

TEST_F(TrashTest, UnfinishedCopy_IsPurged_UnlessItWasRenamed) {
  for (const char* name : {"half", "whole", "open"}) {
    v1::MetaOp make = ns_.MakeOp(kRoot, name);
    make.mutable_make_node()->set_unfinished(true);
    EXPECT_FALSE(ns_.Run(make).has_error());
  }
  const uint64_t handle = ns_.Allocate(ns_.Find(kRoot, "half"));
  ns_.Seal(handle, 500);
  EXPECT_EQ(Unlink(kRoot, "half").garbage_size(), 1);

  const uint64_t open = ns_.Find(kRoot, "open");
  v1::MetaOp unlink = ns_.UnlinkOp(kRoot, "open");
  unlink.add_open_inodes(open);
  EXPECT_FALSE(ns_.Run(unlink).has_error());
  v1::MetaOp close;
  close.mutable_purge_orphans()->add_inodes(open);
  EXPECT_FALSE(ns_.Run(close).has_error());
  EXPECT_TRUE(Trashed().empty());

  EXPECT_FALSE(ns_.Run(ns_.RenameOp(kRoot, "whole", kRoot, "a")).has_error());
  EXPECT_FALSE(ns_.Run(ns_.RenameOp(kRoot, "a", kRoot, "whole")).has_error());
  Unlink(kRoot, "whole");
  EXPECT_EQ(Trashed().size(), 1u);
}

// A master of an older release does not clear `unfinished_name` when it renames a file.
TEST_F(TrashTest, CopyFinishedByAnOlderMaster_GoesToTheTrash) {
  const uint64_t file = ns_.Make(kRoot, "a");
  ns_.Change([&](KeyValueTransaction& tables) {
    v1::InodeRecord record = GetInode(tables, InodeId(file)).value();
    record.set_unfinished_name("a.put-1");
    PutInode(tables, record);
  });
  Unlink(kRoot, "a");
  EXPECT_EQ(Trashed().size(), 1u);
}

// The inode of a file with many appending clients has a large deduplication table.
TEST_F(TrashTest, OrphansWithLargeRecords_MoveThereInSteps) {
  constexpr size_t kRecordBytes = 100'000;
  v1::MetaOp purge;
  for (int i = 0; i < 20; ++i) {
    const std::string name = "f" + std::to_string(i);
    const uint64_t file = ns_.Make(kRoot, name);
    v1::MetaOp unlink = ns_.UnlinkOp(kRoot, name);
    unlink.add_open_inodes(file);
    EXPECT_FALSE(ns_.Run(unlink).has_error());
    ns_.Change([&](KeyValueTransaction& tables) {
      v1::InodeRecord record = GetInode(tables, InodeId(file)).value();
      record.set_symlink_target(std::string(kRecordBytes, 'x'));  // stands in for that table
      PutInode(tables, record);
    });
    purge.mutable_purge_orphans()->add_inodes(file);
  }
  const uint64_t looked_at = ns_.Run(purge).id();
  EXPECT_GT(looked_at, 0u);
  EXPECT_LT(ns_.largest(), 3 * kRecordBytes);
  EXPECT_EQ(Trashed().size(), looked_at);
  for (int step = 0; step < 20; ++step) ns_.Run(purge);
  EXPECT_EQ(Trashed().size(), 20u);
}

TEST_F(TrashTest, Purge_TakesAttributesAlong) {
  const uint64_t file = ns_.Make(kRoot, "a"), other = ns_.Make(kRoot, "b");
  v1::MetaOp set;
  ns_.AssignMutationId(*set.mutable_set_xattr()->mutable_mutation());
  set.mutable_set_xattr()->set_inode(file);
  set.mutable_set_xattr()->set_name("user.a");
  set.mutable_set_xattr()->set_value("1");
  EXPECT_FALSE(ns_.Run(set).has_error());
  Unlink(kRoot, "a");
  Unlink(kRoot, "b");
  EXPECT_EQ(Purge({file, other}).id(), 2u);
  EXPECT_EQ(ns_.CountPairs(Table::kXattrs), 0);
}

// The file's last link is in another directory than the link for which it was charged.
TEST_F(TrashTest, Restore_IsForTheDirectoryOfTheLastName) {
  const uint64_t web = ns_.Make(kRoot, "web", v1::DIRECTORY), out = ns_.Make(kRoot, "b");
  EXPECT_FALSE(ns_.Run(ns_.LinkOp(out, web, "a")).has_error());
  ns_.Change([web](KeyValueTransaction& tables) {
    EXPECT_TRUE(ChangePolicy(tables, InodeId(web), [](v1::QuotaRecord& rules) {
                  rules.set_exported(true);
                }).ok());
  });
  v1::MetaOp count;
  count.mutable_count_quotas();
  while (ns_.Run(count).id() != 0) continue;
  Unlink(web, "a");
  Unlink(kRoot, "b");
  const v1::MetaResult restored = Restore(out);
  EXPECT_FALSE(restored.has_error()) << restored.error().message();
}

TEST_F(TrashTest, Restore_ComesBackAsItWas) {
  const uint64_t file = ns_.Make(kRoot, "a");
  const uint64_t handle = ns_.Allocate(file);
  ns_.Seal(handle, 500, 42);
  const v1::Attributes before = ns_.AttributesOf(file);
  Unlink(kRoot, "a");
  const v1::MetaResult result = Restore(file);
  ASSERT_FALSE(result.has_error()) << result.error().message();
  EXPECT_EQ(result.restored().path(), "/a");
  EXPECT_EQ(ns_.Find(kRoot, "a"), file);
  v1::Attributes after = ns_.AttributesOf(file);
  EXPECT_EQ(after.ctime_ns(), ns_.now());
  after.set_ctime_ns(before.ctime_ns());
  EXPECT_EQ(after.SerializeAsString(), before.SerializeAsString());
  EXPECT_EQ(GetPlanPage(ns_.tables(), InodeId(file), {})->chunks_size(), 1);
  EXPECT_TRUE(Trashed().empty());
  EXPECT_EQ(Restore(file).error().reason(), v1::NO_ENTRY) << "it is not in the trash any more";
}

TEST_F(TrashTest, Restore_TakenName_IsRefusedWithARemedy) {
  const uint64_t file = ns_.Make(kRoot, "a");
  Unlink(kRoot, "a");
  ns_.Make(kRoot, "a");
  const v1::MetaResult refused = Restore(file);
  EXPECT_EQ(refused.error().reason(), v1::ENTRY_EXISTS);
  EXPECT_NE(refused.error().message().find("--to"), std::string::npos);
  EXPECT_EQ(Restore(file, "/b").restored().path(), "/b");
  EXPECT_EQ(ns_.Find(kRoot, "b"), file);
}

TEST_F(TrashTest, Restore_MissingDirectories_AreMade) {
  const uint64_t top = ns_.Make(kRoot, "top", v1::DIRECTORY);
  const uint64_t below = ns_.Make(top, "below", v1::DIRECTORY);
  const uint64_t file = ns_.Make(below, "a");
  Unlink(below, "a");
  EXPECT_FALSE(ns_.Run(ns_.UnlinkOp(top, "below", true)).has_error());
  EXPECT_FALSE(ns_.Run(ns_.UnlinkOp(kRoot, "top", true)).has_error());
  const v1::MetaResult result = Restore(file);
  ASSERT_FALSE(result.has_error()) << result.error().message();
  const uint64_t new_below = ns_.Find(ns_.Find(kRoot, "top"), "below");
  EXPECT_EQ(ns_.Find(new_below, "a"), file);
  EXPECT_EQ(ns_.AttributesOf(new_below).uid(), 10u);
  EXPECT_EQ(result.restored().changed_size(), 4) << "the file, its directory, and those above";
}

TEST_F(TrashTest, Restore_IntoDirectory_KeepsTheName) {
  const uint64_t directory = ns_.Make(kRoot, "d", v1::DIRECTORY);
  const uint64_t file = ns_.Make(kRoot, "a");
  Unlink(kRoot, "a");
  EXPECT_EQ(Restore(file, "/d").restored().path(), "/d/a");
  EXPECT_EQ(ns_.Find(directory, "a"), file);
}

TEST_F(TrashTest, Restore_ThroughAFile_IsRefusedAndChangesNothing) {
  const uint64_t file = ns_.Make(kRoot, "a");
  ns_.Make(kRoot, "b");
  Unlink(kRoot, "a");
  EXPECT_EQ(Restore(file, "/new/../x").error().reason(), v1::INVALID);
  EXPECT_EQ(Restore(file, "/b/x").error().reason(), v1::NOT_DIRECTORY);
  EXPECT_EQ(Trashed().size(), 1u);
  EXPECT_EQ(ns_.List(kRoot), std::vector<std::string>{"b"});
}

TEST_F(TrashTest, Rename_OverAFile_KeepsWhatItReplaced) {
  const uint64_t directory = ns_.Make(kRoot, "d", v1::DIRECTORY);
  const uint64_t old = ns_.Make(directory, "a");
  const uint64_t fresh = ns_.Make(kRoot, "b");
  EXPECT_FALSE(ns_.Run(ns_.RenameOp(kRoot, "b", directory, "a")).has_error());
  ASSERT_EQ(Trashed().size(), 1u);
  EXPECT_EQ(Trashed()[0].inode.value(), old);
  EXPECT_EQ(Trashed()[0].record.path(), "/d/a");
  EXPECT_EQ(ns_.Find(directory, "a"), fresh);
}

TEST_F(TrashTest, OpenFile_GoesToTheTrashWhenItIsClosed) {
  const uint64_t file = ns_.Make(kRoot, "a");
  v1::MetaOp op = ns_.UnlinkOp(kRoot, "a");
  op.add_open_inodes(file);
  EXPECT_FALSE(ns_.Run(op).has_error());
  EXPECT_TRUE(Trashed().empty());
  EXPECT_TRUE(ns_.Exists(file));

  Keep(0);  // files that were removed earlier still go to the trash
  v1::MetaOp purge;
  purge.mutable_purge_orphans()->add_inodes(file);
  EXPECT_FALSE(ns_.Run(purge).has_error());
  ASSERT_EQ(Trashed().size(), 1u);
  EXPECT_EQ(Trashed()[0].until_ns, ns_.now() + 100'000'000'000);
  EXPECT_FALSE(Restore(file).has_error());
  EXPECT_EQ(ns_.Find(kRoot, "a"), file);
}

TEST_F(TrashTest, Restore_FileThatIsStillOpen_SurvivesItsClose) {
  const uint64_t file = ns_.Make(kRoot, "a");
  v1::MetaOp unlink = ns_.UnlinkOp(kRoot, "a");
  unlink.add_open_inodes(file);
  EXPECT_FALSE(ns_.Run(unlink).has_error());
  EXPECT_EQ(Restore(file).restored().path(), "/a");
  EXPECT_EQ(ns_.CountPairs(Table::kOrphans), 0);
  EXPECT_EQ(Restore(file, "/b").error().reason(), v1::NO_ENTRY);

  v1::MetaOp close;
  close.mutable_purge_orphans()->add_inodes(file);
  EXPECT_FALSE(ns_.Run(close).has_error());
  EXPECT_EQ(ns_.Find(kRoot, "a"), file);
  EXPECT_EQ(ns_.AttributesOf(file).nlink(), 1u);
  EXPECT_TRUE(Trashed().empty());
}

TEST_F(TrashTest, Restore_OpenFileRemovedWithoutTheTrash_IsRefused) {
  Keep(0);
  const uint64_t file = ns_.Make(kRoot, "a");
  v1::MetaOp unlink = ns_.UnlinkOp(kRoot, "a");
  unlink.add_open_inodes(file);
  EXPECT_FALSE(ns_.Run(unlink).has_error());
  EXPECT_EQ(Restore(file, "/a").error().reason(), v1::NO_ENTRY);
}

TEST_F(TrashTest, ChunkOfTrashedFile_CanStillBeSealed) {
  const uint64_t file = ns_.Make(kRoot, "a");
  const uint64_t handle = ns_.Allocate(file);
  Unlink(kRoot, "a");
  EXPECT_TRUE(BytesOfTrashed(ns_.tables(), InodeId(file))->open_tail.has_value());
  ns_.Seal(handle, 70);
  EXPECT_EQ(BytesOfTrashed(ns_.tables(), InodeId(file))->bytes, 70u);
  EXPECT_EQ(ns_.ReasonRun(ns_.AllocateOp(file, handle, ns_.Reserve())), v1::NO_ENTRY)
      << "it accepts no appends";
}

TEST_F(TrashTest, Purge_Twice_DeletesOnce) {
  const uint64_t file = ns_.Make(kRoot, "a"), restored = ns_.Make(kRoot, "b");
  const uint64_t handle = ns_.Allocate(file);
  Unlink(kRoot, "a");
  Unlink(kRoot, "b");
  Restore(restored);
  const v1::MetaResult first = Purge({file, restored});
  EXPECT_EQ(first.id(), 1u) << "the restored file is skipped";
  ASSERT_EQ(first.garbage_size(), 1);
  EXPECT_EQ(first.garbage(0), handle);
  EXPECT_EQ(Purge({file}).garbage_size(), 0);
  EXPECT_EQ(ns_.Find(kRoot, "b"), restored);
  EXPECT_EQ(CountInodes(ns_.tables()).value(), 2u);
  EXPECT_EQ(ns_.CountPairs(Table::kTrash), 0);
}

TEST_F(TrashTest, Off_PurgesAtOnce) {
  Keep(0);
  const uint64_t file = ns_.Make(kRoot, "a");
  ns_.Allocate(file);
  EXPECT_EQ(Unlink(kRoot, "a").garbage_size(), 1);
  EXPECT_TRUE(Trashed().empty());
}

TEST_F(TrashTest, OnlyFilesAreKept) {
  ns_.Make(kRoot, "link", v1::SYMLINK);
  Unlink(kRoot, "link");
  EXPECT_TRUE(Trashed().empty());
}

TEST_F(TrashTest, Path_FollowsRenamedAndOldDirectories) {
  const uint64_t top = ns_.Make(kRoot, "top", v1::DIRECTORY);
  const uint64_t below = ns_.Make(top, "below", v1::DIRECTORY);
  EXPECT_FALSE(ns_.Run(ns_.RenameOp(top, "below", kRoot, "moved")).has_error());
  EXPECT_EQ(PathOfDirectory(ns_.tables(), InodeId(below)).value(), "/moved");
  EXPECT_FALSE(
      ns_.Run(ns_.RenameOp(kRoot, "top", kRoot, "moved", TinyNamespace::kExchange)).has_error());
  EXPECT_EQ(PathOfDirectory(ns_.tables(), InodeId(below)).value(), "/top");
  EXPECT_EQ(PathOfDirectory(ns_.tables(), InodeId(top)).value(), "/moved");

  // As one that was made before directories kept their names.
  Overlay changes(&ns_.tables());
  v1::InodeRecord record = GetInode(changes, InodeId(top)).value();
  record.clear_name();
  PutInode(changes, record);
  EXPECT_EQ(PathOfDirectory(changes, InodeId(top), &changes).value(), "/moved");
  EXPECT_EQ(GetInode(changes, InodeId(top))->name(), "moved");
}

TEST_F(TrashTest, Restore_DirectoriesWereRemoved_TheyReturnWithTheirModesAndRules) {
  const uint64_t outer = ns_.Make(kRoot, "outer", v1::DIRECTORY);
  v1::MetaOp make = ns_.MakeOp(outer, "keep", v1::DIRECTORY);
  make.mutable_make_node()->set_mode(0700);
  make.mutable_make_node()->set_uid(17);
  const uint64_t keep = ns_.Run(make).make_node().entry().attributes().inode();
  v1::MetaOp rule;
  rule.mutable_set_expiry()->set_inode(outer);
  rule.mutable_set_expiry()->mutable_rule()->set_above_bytes(100);
  ASSERT_FALSE(ns_.Run(rule).has_error());
  rule.mutable_set_expiry()->set_inode(keep);
  rule.mutable_set_expiry()->mutable_rule()->Clear();
  ASSERT_FALSE(ns_.Run(rule).has_error());
  const uint64_t first = ns_.Make(keep, "first"), second = ns_.Make(keep, "second");
  for (const uint64_t file : {first, second}) ns_.Seal(ns_.Allocate(file), 500);
  for (const char* name : {"first", "second"}) Unlink(keep, name);
  EXPECT_THAT(ns_.Run(ns_.UnlinkOp(outer, "keep", true)).removed_rules(),
              testing::HasSubstr("/outer/keep was removed with its expiry exemption"));

  EXPECT_THAT(Restore(first).restored().notes(),
              testing::ElementsAre("/outer/keep has its expiry exemption again"));
  const uint64_t restored = ns_.Find(outer, "keep");
  EXPECT_EQ(ns_.AttributesOf(restored).mode() & 07777, 0700u);
  EXPECT_EQ(ns_.AttributesOf(restored).uid(), 17u);
  EXPECT_EQ(NearestExpiryRule(ns_.tables(), InodeId(restored)).value()->directory,
            InodeId(restored));
  EXPECT_THAT(Restore(second, "/outer").restored().notes(),
              testing::ElementsAre(testing::HasSubstr("stricter expiry rule of /outer")));
}

}  // namespace
}  // namespace appendfs
