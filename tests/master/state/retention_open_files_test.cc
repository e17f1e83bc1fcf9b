// Retention of files that a client has open.

#include <gmock/gmock.h>

#include "common/open_file_refusal.h"
#include "master/state/ops/trash_table.h"
#include "master/tables/layout.h"
#include "tests/master/state/retention_fixture.h"

namespace appendfs {
namespace {

TEST_F(RetentionTest, EmptyFileThatIsOpen_CannotBeRemovedReplacedOrMovedOut) {
  const uint64_t log = ns_.Make(audit_, "log");
  ns_.Make(kRoot, "new");
  const auto run_while_open = [&](v1::MetaOp op) {
    op.add_open_inodes(log);
    const v1::MetaResult result = ns_.Run(op);
    return result.has_error() ? FromProto(result.error()) : absl::OkStatus();
  };
  for (const v1::MetaOp& attempt :
       {ns_.UnlinkOp(audit_, "log"), ns_.RenameOp(kRoot, "new", audit_, "log"),
        ns_.RenameOp(audit_, "log", kRoot, "away"),
        ns_.RenameOp(audit_, "log", kRoot, "new", TinyNamespace::kExchange),
        ns_.RenameOp(kRoot, "new", audit_, "log", TinyNamespace::kExchange)})
    EXPECT_TRUE(IsOpenFileRefusal(run_while_open(attempt))) << attempt.ShortDebugString();
  EXPECT_TRUE(run_while_open(ns_.RenameOp(audit_, "log", below_, "log.1")).ok());
  EXPECT_FALSE(SealFile(log).has_error());
  EXPECT_TRUE(run_while_open(ns_.UnlinkOp(below_, "log.1")).ok()) << "it cannot grow any more";
}

TEST(OpenFileRefusalTest, DetailDecides_AndNotThePhrase) {
  const auto received = [](v1::Error::Detail detail, std::string_view message) {
    return FromProto(ToProto(WithDetail(detail, MakeError(v1::NOT_PERMITTED, message))));
  };
  EXPECT_TRUE(IsOpenFileRefusal(received(v1::Error::OPEN_FILE, "another wording")));
  EXPECT_FALSE(IsOpenFileRefusal(received(v1::Error::RETAINED, kOpenFileRefusal))) << "a file name";
  EXPECT_FALSE(IsOpenFileRefusal(received(v1::Error::DETAIL_UNSPECIFIED, kOpenFileRefusal)));
}

class RemovedOpenFileTest : public RetentionTest {
 protected:
  RemovedOpenFileTest() {
    Pass(kKeep + 1);
    v1::MetaOp unlink = ns_.UnlinkOp(below_, "a.log");
    unlink.add_open_inodes(file_);
    EXPECT_FALSE(ns_.Run(unlink).has_error());
  }
  v1::MetaResult Close() {
    v1::MetaOp op;
    op.mutable_purge_orphans()->add_inodes(file_);
    return ns_.Run(op);
  }
  uint64_t PurgeTrash() {
    v1::MetaOp op;
    op.mutable_purge_trash()->add_inodes(file_);
    return ns_.Run(op).id();
  }
};

TEST_F(RemovedOpenFileTest, NotAppendedTo_IsPurgedAtClose) {
  EXPECT_EQ(Close().garbage_size(), 1);
  EXPECT_FALSE(GetInodeOrTrashed(ns_.tables(), InodeId(file_)).ok());
}

TEST_F(RemovedOpenFileTest, AppendedTo_IsKeptInTheTrashAlthoughThatIsOff) {
  ns_.Seal(ns_.Allocate(file_, GetInode(ns_.tables(), InodeId(file_))->tail_handle()), 5);
  EXPECT_EQ(Close().garbage_size(), 0);
  std::vector<std::string> trashed;
  ASSERT_TRUE(ScanTrash(ns_.tables(), "", [&](TrashEntry& entry) {
                trashed.push_back(entry.record.path());
                return true;
              }).ok());
  EXPECT_THAT(trashed, ::testing::ElementsAre("/audit/below/a.log"));
  EXPECT_EQ(PurgeTrash(), 0u);
  Pass(kKeep + 1);
  EXPECT_EQ(PurgeTrash(), 1u);
}

}  // namespace
}  // namespace appendfs
