#include "client/impl/open_files.h"

#include <gtest/gtest.h>

#include <thread>

#include "absl/synchronization/notification.h"
#include "tests/common/fake_time.h"

namespace appendfs {
namespace {

// A File that does nothing but report its destruction.
class FakeFile final : public File {
 public:
  FakeFile(std::shared_ptr<FileState> state, OpenFiles& files, std::function<void()> on_end)
      : state_(std::move(state)), files_(files), on_end_(std::move(on_end)) {}
  ~FakeFile() override {
    if (on_end_) on_end_();
    files_.OnFileGone(state_->inode);
  }
  InodeId inode() const override { return state_->inode; }
  void AppendAsync(std::string_view, Appended) override {}
  void AppendAtAsync(FileOffset, std::string_view, Appended) override {}
  void FlushAsync(absl::AnyInvocable<void() &&>) override {}
  absl::StatusOr<FileOffset> Append(std::string_view) override { return FileOffset(); }
  absl::Status Flush() override { return absl::OkStatus(); }
  uint64_t max_record_bytes() const override { return 1; }
  uint64_t queued_bytes() const override { return 0; }
  bool in_doubt() const override { return false; }
  absl::Status AwaitRoom(uint64_t) override { return absl::OkStatus(); }
  absl::StatusOr<Buffer> Read(FileOffset, uint64_t) override { return Buffer(); }
  absl::StatusOr<uint64_t> Size() override { return 0; }
  absl::StatusOr<FileStatus> Stat() override { return FileStatus(); }

 private:
  const std::shared_ptr<FileState> state_;
  OpenFiles& files_;
  const std::function<void()> on_end_;
};

class OpenFilesTest : public testing::Test {
 protected:
  OpenFilesTest() {
    OpenFiles::Hooks hooks;
    hooks.open = [this](InodeId inode, uint32_t) -> absl::StatusOr<v1::FilePlan> {
      log_ += "open " + std::to_string(inode.value()) + ";";
      if (!open_error_.ok()) return open_error_;
      return v1::FilePlan();
    };
    hooks.release = [this](const std::vector<InodeId>& inodes) {
      for (InodeId inode : inodes) log_ += "release " + std::to_string(inode.value()) + ";";
      if (on_release_) on_release_();
      return std::exchange(release_error_, absl::OkStatus());
    };
    hooks.make_state = [](InodeId inode, const v1::FilePlan*) {
      auto state = std::make_shared<FileState>();
      state->inode = inode;
      return state;
    };
    hooks.when_idle = [this](FileState&, absl::AnyInvocable<void() &&> done) {
      if (is_queued_) return queues_.push_back(std::move(done));
      std::move(done)();
    };
    hooks.make_file = [this](std::shared_ptr<FileState> state) {
      return std::make_shared<FakeFile>(std::move(state), *files_, on_end_);
    };
    files_ = std::make_unique<OpenFiles>(std::move(hooks), executor_);
  }
  std::shared_ptr<File> Open(uint64_t inode, bool registered = false) {
    auto file = files_->Open(InodeId(inode), registered);
    return file.ok() ? *file : nullptr;
  }

  FakeExecutor executor_;
  std::string log_;
  absl::Status open_error_, release_error_;
  std::function<void()> on_release_;
  std::function<void()> on_end_;  // runs in the destructor of new files, before OnFileGone
  bool is_queued_ = false;        // closed files still have queued records
  std::vector<absl::AnyInvocable<void() &&>> queues_;
  std::unique_ptr<OpenFiles> files_;
};

TEST_F(OpenFilesTest, TwoUsers_ShareOneFileAndOneRegistration) {
  auto first = Open(5), second = Open(5);
  EXPECT_EQ(first, second);
  EXPECT_EQ(log_, "open 5;");
  first.reset();
  executor_.RunAll();
  second.reset();
  executor_.RunAll();
  EXPECT_EQ(log_, "open 5;release 5;");
  EXPECT_TRUE(files_->Registered().empty());
}

TEST_F(OpenFilesTest, Registered_OmitsFilesBeingReleased) {
  Open(5).reset();
  auto stays = Open(6);
  std::vector<InodeId> registered;
  on_release_ = [&] { registered = files_->Registered(); };
  executor_.RunAll();
  EXPECT_EQ(log_, "open 5;open 6;release 5;");
  EXPECT_EQ(registered, std::vector<InodeId>{InodeId(6)});
}

TEST_F(OpenFilesTest, OpenedAgainBeforeTheRelease_StaysRegistered) {
  Open(5).reset();
  auto again = Open(5);
  executor_.RunAll();
  EXPECT_EQ(log_, "open 5;");
  EXPECT_EQ(files_->Registered().size(), 1u);
}

TEST_F(OpenFilesTest, ClosedTwice_IsReleasedOnceBothQueuesAreEmpty) {
  is_queued_ = true;
  Open(5).reset();
  Open(5).reset();
  ASSERT_EQ(queues_.size(), 2u);
  std::move(queues_[0])();
  executor_.RunAll();
  EXPECT_EQ(log_, "open 5;");
  std::move(queues_[1])();
  executor_.RunAll();
  EXPECT_EQ(log_, "open 5;release 5;");
}

TEST_F(OpenFilesTest, EarlierQueueEmptyWhileTheFileIsBeingClosed_IsNotReleasedYet) {
  is_queued_ = true;
  Open(5).reset();
  on_end_ = [this] {
    std::move(queues_[0])();
    executor_.RunAll();
  };
  Open(5).reset();
  EXPECT_EQ(log_, "open 5;");
  std::move(queues_[1])();
  executor_.RunAll();
  EXPECT_EQ(log_, "open 5;release 5;");
}

TEST_F(OpenFilesTest, RefusedOpen_LeavesNothing) {
  open_error_ = MakeError(v1::NO_ENTRY, "gone");
  EXPECT_EQ(Open(5), nullptr);
  EXPECT_TRUE(files_->Registered().empty());
}

TEST_F(OpenFilesTest, MasterDown_ReleaseIsRetried) {
  Open(5).reset();
  release_error_ = MakeError(v1::UNREACHABLE, "away");
  executor_.RunAll();
  executor_.RunAll();
  EXPECT_EQ(log_, "open 5;release 5;release 5;");
  EXPECT_TRUE(files_->Registered().empty());
}

TEST_F(OpenFilesTest, RegisteredByCreation_WaitsForItsOpen) {
  files_->EndRegistering(files_->BeginRegistering(), InodeId(9));
  EXPECT_EQ(files_->Registered().size(), 1u);
  auto file = Open(9, /*registered=*/true);
  ASSERT_NE(file, nullptr);
  executor_.RunAll();
  EXPECT_EQ(log_, "") << "it is registered already";
  file.reset();
  executor_.RunAll();
  EXPECT_EQ(log_, "release 9;");
}

TEST_F(OpenFilesTest, WhileSomethingIsBeingRegistered_NothingIsReleasedForAWhile) {
  Open(5).reset();
  const uint64_t begun = files_->BeginRegistering();
  executor_.RunAll();
  EXPECT_EQ(log_, "open 5;");
  files_->EndRegistering(begun, InodeId(5));  // the create found the file that was just closed
  executor_.RunAll();
  EXPECT_EQ(log_, "open 5;");
  EXPECT_EQ(files_->Registered().size(), 1u);
}

// This happens when several programs unpack archives. Without a limit, no closed file would ever be
// released.
TEST_F(OpenFilesTest, AlwaysSomethingBeingRegistered_FilesAreReleasedAllTheSame) {
  Open(5).reset();
  files_->BeginRegistering();
  for (int i = 0; i < 10; ++i) executor_.RunAll();
  EXPECT_EQ(log_, "open 5;release 5;");
  Open(6).reset();
  for (int i = 0; i < 10; ++i) executor_.RunAll();
  EXPECT_EQ(log_, "open 5;release 5;open 6;release 6;");
}

TEST_F(OpenFilesTest, RegistrationOverlapsARelease_OnlyThatOneIsRepeated) {
  const v1::FilePlan plan;
  Open(5).reset();
  const uint64_t slow = files_->BeginRegistering(), other = files_->BeginRegistering();
  for (int i = 0; i < 10; ++i) executor_.RunAll();
  EXPECT_EQ(log_, "open 5;release 5;");
  const uint64_t later = files_->BeginRegistering();
  files_->EndRegistering(later, InodeId(5), &plan);
  EXPECT_NE(Open(5), nullptr);
  EXPECT_EQ(log_, "open 5;release 5;") << "it was registered after that";
  for (int i = 0; i < 10; ++i) executor_.RunAll();
  log_.clear();
  files_->EndRegistering(slow, InodeId(5), &plan);  // may have preceded the release
  EXPECT_NE(Open(5), nullptr);
  EXPECT_EQ(log_, "open 5;");
  files_->EndRegistering(other, InodeId());
}

TEST_F(OpenFilesTest, RegisteredByALookup_IsOpenedWithoutACall) {
  const v1::FilePlan plan;
  files_->EndRegistering(files_->BeginRegistering(), InodeId(9), &plan);
  auto file = Open(9);
  ASSERT_NE(file, nullptr);
  executor_.RunAll();
  EXPECT_EQ(log_, "");
  file.reset();
  executor_.RunAll();
  EXPECT_EQ(log_, "release 9;");
}

TEST_F(OpenFilesTest, RegisteredByALookupOrCreationAndNotOpened_IsReleased) {
  const v1::FilePlan plan;
  for (const v1::FilePlan* opened : {&plan, static_cast<const v1::FilePlan*>(nullptr)}) {
    log_.clear();
    files_->EndRegistering(files_->BeginRegistering(), InodeId(9), opened);
    executor_.RunAll();  // the reservation expires
    executor_.RunAll();
    EXPECT_EQ(log_, "release 9;");
    EXPECT_TRUE(files_->Registered().empty());
    EXPECT_NE(Open(9, /*registered=*/opened == nullptr), nullptr);
    EXPECT_EQ(log_, "release 9;open 9;");
    executor_.RunAll();
  }
}

// The client cannot know which of the two requests reached the master first.
TEST_F(OpenFilesTest, RegisteredDuringItsRelease_IsRegisteredAgain) {
  for (const bool answered_first : {true, false}) {
    log_.clear();
    Open(5).reset();
    uint64_t begun = 0;
    on_release_ = [&] {
      begun = files_->BeginRegistering();
      if (answered_first) files_->EndRegistering(begun, InodeId(5));
    };
    executor_.RunAll();
    if (!answered_first) files_->EndRegistering(begun, InodeId(5));
    on_release_ = nullptr;
    auto file = Open(5, /*registered=*/true);
    EXPECT_NE(file, nullptr);
    EXPECT_EQ(log_, "open 5;release 5;open 5;");
    file.reset();
    executor_.RunAll();
    executor_.RunAll();
    EXPECT_TRUE(files_->Registered().empty());
  }
}

TEST_F(OpenFilesTest, PerhapsRegistered_IsReleasedUnlessItIsOpen) {
  auto file = Open(5);
  files_->EndUnknown(InodeId(5));
  files_->EndUnknown(InodeId(6));
  executor_.RunAll();
  EXPECT_EQ(log_, "open 5;release 6;");
}

TEST_F(OpenFilesTest, OpenDuringARelease_ComesAfterIt) {
  Open(5).reset();
  std::thread opener;
  absl::Notification started;
  std::shared_ptr<File> again;
  on_release_ = [&] {
    opener = std::thread([&] {
      started.Notify();
      again = Open(5);
    });
    started.WaitForNotification();
  };
  executor_.RunAll();
  opener.join();
  EXPECT_NE(again, nullptr);
  EXPECT_EQ(log_, "open 5;release 5;open 5;");
}

}  // namespace
}  // namespace appendfs
