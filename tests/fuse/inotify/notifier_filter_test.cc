#include "fuse/inotify/notifier_filter.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <linux/fuse.h>

#include <cstring>
#include <set>

#include "common/os/unique_fd.h"
#include "fuse/inotify/notifier.h"
#include "tests/fuse/fake_client.h"

namespace appendfs::fuse {
namespace {

class NotifierFilterTest : public testing::Test {
 protected:
  static constexpr pid_t kNotifier = 77;
  static constexpr int kPassedOn = -1;

  NotifierFilterTest() {
    int ends[2];
    EXPECT_EQ(pipe(ends), 0);
    replies_.emplace(ends[0]);
    device_.emplace(ends[1]);
  }

  // Returns the errno of the filter's reply to a request in the root directory, or kPassedOn.
  int Request(uint32_t opcode, const std::string& name = "", gid_t group = kNotifierGroup) {
    fuse_in_header header = {};
    header.opcode = opcode;
    header.nodeid = InodeMap::kRootNode;
    header.gid = group;
    header.pid = kNotifier;
    const std::string request =
        std::string(reinterpret_cast<char*>(&header), sizeof header) + name + '\0';
    if (!filter_.Intercept(request, device_->get())) return kPassedOn;
    reply_ = {};
    EXPECT_GT(read(replies_->get(), &reply_, sizeof reply_), 0);
    return -reply_.header.error;
  }
  FileStatus MakeLocalNode(const char* name, v1::FileType type) {
    const FileStatus status = client_.MakeNode(kRootInode, name, {.type = type}).value().status;
    state_.kernel_names->OnLookup({kRootInode, name}, status);
    state_.inodes.AddLookups(status.inode);
    return status;
  }

  const FileStatus remote_ = {.inode = InodeId(500), .type = v1::REGULAR, .nlink = 1};
  FakeClient client_;
  MountState state_{client_, {.inotify = true}, kRootInode};
  NotifierFilter filter_{state_, [](pid_t) {}};
  std::optional<UniqueFd> replies_, device_;
  struct {
    fuse_out_header header;
    fuse_entry_out entry;
  } reply_ = {};
};

TEST_F(NotifierFilterTest, AnyRequestOfANotifier_ReachesTheCallbacksOnlyIfItReads) {
  const std::set<uint32_t> reading = {FUSE_LOOKUP, FUSE_GETATTR,     FUSE_GETXATTR,
                                      FUSE_ACCESS, FUSE_STATFS,      FUSE_INTERRUPT,
                                      FUSE_FORGET, FUSE_BATCH_FORGET};
  // Without a script, as when the notifier was killed with a request in flight.
  for (uint32_t opcode = 0; opcode < 100; ++opcode)
    EXPECT_EQ(Request(opcode, "log"), reading.contains(opcode) ? kPassedOn : EPERM) << opcode;
  for (const Event::Kind kind : {Event::Kind::kModify, Event::Kind::kCreate, Event::Kind::kRename,
                                 Event::Kind::kRemove, Event::Kind::kEvict}) {
    filter_.Begin(kNotifier, {kind, remote_, {kRootInode, "log"}}, false);
    for (uint32_t opcode = 0; opcode < 100; ++opcode)
      EXPECT_TRUE(Request(opcode, "log") != kPassedOn || reading.contains(opcode)) << opcode;
  }
}

TEST_F(NotifierFilterTest, ProgramThatInheritedTheNotifiersPid_IsServedNormally) {
  filter_.Begin(kNotifier, {Event::Kind::kRemove, remote_, {kRootInode, "log"}}, false);
  EXPECT_EQ(Request(FUSE_LOOKUP, "log", /*group=*/0), kPassedOn);
  EXPECT_EQ(Request(FUSE_UNLINK, "log", /*group=*/0), kPassedOn);
}

TEST_F(NotifierFilterTest, Removal_NeedsALookupThatTheKernelMayNotCache) {
  filter_.Begin(kNotifier, {Event::Kind::kRemove, remote_, {kRootInode, "log"}}, false);
  EXPECT_EQ(Request(FUSE_UNLINK, "log"), ESTALE);
  ASSERT_EQ(Request(FUSE_LOOKUP, "log"), 0);
  EXPECT_EQ(reply_.entry.nodeid, 500u);
  EXPECT_EQ(reply_.entry.entry_valid + reply_.entry.entry_valid_nsec, 0u);
  EXPECT_EQ(reply_.entry.attr_valid + reply_.entry.attr_valid_nsec, 0u);
  EXPECT_TRUE(state_.inodes.Knows(remote_.inode));
  EXPECT_EQ(Request(FUSE_UNLINK, "log"), 0);
}

TEST_F(NotifierFilterTest, CreationUnderAnOpenName_IsRefusedOnlyForAnOlderFile) {
  const FileStatus file = MakeLocalNode("log", v1::REGULAR);
  state_.inodes.AddHandle(file.inode, client_.OpenInode(file.inode, false).value());
  state_.kernel_names->OnOpen(file.inode);
  const Event create = {Event::Kind::kCreate, file, {kRootInode, "log"}};
  Event late = create;
  late.status.inode = InodeId(file.inode.value() - 1);
  filter_.Begin(kNotifier, late, false);
  EXPECT_EQ(Request(FUSE_LOOKUP, "log"), ENOMEM);
  EXPECT_EQ(filter_.End(kNotifier), NotifierFilter::Conflict::kNameInUse);

  filter_.Begin(kNotifier, create, false);
  EXPECT_EQ(Request(FUSE_LOOKUP, "log"), ENOENT);
}

TEST_F(NotifierFilterTest, NameThatADirectoryHasTaken_IsLeftAlone) {
  MakeLocalNode("log", v1::DIRECTORY);
  filter_.Begin(kNotifier, {Event::Kind::kRemove, remote_, {kRootInode, "log"}}, false);
  EXPECT_EQ(Request(FUSE_LOOKUP, "log"), ENOMEM);
}

}  // namespace
}  // namespace appendfs::fuse
