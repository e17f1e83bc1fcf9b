#include "fuse/state/inherited_descriptors.h"

#include <gtest/gtest.h>

#include <memory>
#include <utility>
#include <vector>

#include "tests/fuse/files/file_handle_fixture.h"

namespace appendfs::fuse {
namespace {

// A timer whose tasks run when the test says so.
class FakeManualTimer final : public Executor {
 public:
  void Post(absl::AnyInvocable<void() &&> work) override { tasks_.push_back(std::move(work)); }
  void PostAfter(Duration, absl::AnyInvocable<void() &&> work) override { Post(std::move(work)); }
  void Expire() {
    for (auto& task : std::exchange(tasks_, {})) std::move(task)();
  }

 private:
  std::vector<absl::AnyInvocable<void() &&>> tasks_;
};

class InheritedDescriptorsTest : public FileHandleTest {
 protected:
  static constexpr pid_t kShell = 100, kCommand = 101;

  std::shared_ptr<FileHandle> OpenBy(pid_t process, WriteAccess access) {
    auto handle =
        std::make_shared<FileHandle>(*client_.OpenInode(inode_, false), access, write_state_);
    handle->SetOpener(process, /*is_append_only=*/false, /*uid=*/0);
    return handle;
  }
  // Queues a record that the cluster does not acknowledge yet, and starts a close.
  std::shared_ptr<FileHandle> WriteAndClose() {
    auto handle = OpenBy(kShell, WriteAccess::kAppend);
    client_.HoldQueue();
    EXPECT_TRUE(Write(*handle, 0, "abc", {.append = true, .spooled = true}).ok());
    inherited_.Close(handle, {handle}, kCommand, kCommand,
                     [this](absl::Status status) { results_.push_back(std::move(status)); });
    return handle;
  }

  std::vector<absl::Status> results_;
  FakeManualTimer* const timer_ = new FakeManualTimer;
  InheritedDescriptors inherited_{std::unique_ptr<Executor>(timer_),
                                  std::make_unique<FakeManualTimer>(), std::chrono::seconds(30)};
};

TEST_F(InheritedDescriptorsTest, IsInherited_OnlyForAnotherVisibleProcess) {
  const auto handle = OpenBy(kShell, WriteAccess::kAppend);
  const auto of_invisible = OpenBy(0, WriteAccess::kAppend);
  EXPECT_TRUE(inherited_.IsInherited(*handle, kCommand));
  EXPECT_FALSE(inherited_.IsInherited(*handle, kShell));
  EXPECT_FALSE(inherited_.IsInherited(*handle, 0));
  EXPECT_FALSE(inherited_.IsInherited(*of_invisible, kCommand));
}

TEST_F(InheritedDescriptorsTest, IsOpenOnlyByOthers_NeedsAWriterAndNoOwnHandle) {
  const auto reader = OpenBy(kShell, WriteAccess::kNone);
  const auto writer = OpenBy(kShell, WriteAccess::kAppend);
  const auto own = OpenBy(kCommand, WriteAccess::kNone);
  EXPECT_FALSE(inherited_.IsOpenOnlyByOthers({reader}, kCommand));
  EXPECT_TRUE(inherited_.IsOpenOnlyByOthers({reader, writer}, kCommand));
  EXPECT_FALSE(inherited_.IsOpenOnlyByOthers({reader, writer}, 0));
  EXPECT_FALSE(inherited_.IsOpenOnlyByOthers({reader, writer, own}, kCommand));
}

TEST_F(InheritedDescriptorsTest, ClusterResponds_CloseWaitsForItAndRepliesOnce) {
  const auto handle = WriteAndClose();
  EXPECT_TRUE(results_.empty());
  client_.ReleaseQueue();
  client_.AwaitAnswers();
  timer_->Expire();
  client_.AwaitAnswers();
  EXPECT_EQ(results_, std::vector{absl::OkStatus()});
  EXPECT_EQ(Content(), "abc");
}

TEST_F(InheritedDescriptorsTest, RecordsAreSpooled_CloseSucceedsButFsyncFails) {
  const auto handle = OpenBy(kShell, WriteAccess::kAppend);
  client_.HoldQueue();
  EXPECT_TRUE(Write(*handle, 0, "abc", {.append = true, .spooled = true}).ok());
  client_.SpoolQueue();
  inherited_.Close(handle, {handle}, kCommand, kCommand,
                   [this](absl::Status status) { results_.push_back(std::move(status)); });
  client_.AwaitAnswers();
  EXPECT_EQ(results_, std::vector{absl::OkStatus()});
  EXPECT_TRUE(HasReason(Sync(*handle), v1::SPOOLED));
  inherited_.Close(handle, {handle}, kShell, kShell,
                   [this](absl::Status status) { results_.push_back(std::move(status)); });
  client_.AwaitAnswers();
  EXPECT_TRUE(HasReason(results_.back(), v1::SPOOLED)) << "the opener still needs the cluster";
  client_.ReleaseQueue();
}

}  // namespace
}  // namespace appendfs::fuse
