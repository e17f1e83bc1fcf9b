#include "master/raft/consensus_log.h"
#include "master/storage/data_directory.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <random>

#include "common/str_cat.h"
#include "tests/common/crash_copy.h"
#include "tests/common/temp_dir.h"

namespace appendfs {
namespace {

using ::testing::HasSubstr;

class ConsensusLogTest : public ::testing::Test {
 protected:
  ConsensusLogTest() {
    self_.member = MemberId(2);
    self_.cluster_uuid = "00000000-0000-4000-8000-000000000000";
    self_.masters.set_generation(3);
    EXPECT_TRUE(CreateConsensusLog(*files_, dir_ / "data", self_, {}).ok());
    log_ = Open(dir_ / "data");
  }

  std::unique_ptr<ConsensusLog> Open(const std::string& data_dir) {
    absl::StatusOr<std::unique_ptr<ConsensusLog>> log = OpenConsensusLog(*files_, data_dir);
    EXPECT_TRUE(log.ok()) << log.status();
    return log.ok() ? *std::move(log) : nullptr;
  }
  void Reopen() {
    log_.reset();
    log_ = Open(dir_ / "data");
  }

  // Returns the entries from `first` to `last`. Each contains `name` and its index.
  static std::vector<RawRaftNode::Entry> Entries(uint64_t first, uint64_t last,
                                                 const std::string& name) {
    std::vector<RawRaftNode::Entry> entries;
    for (uint64_t index = first; index <= last; ++index)
      entries.push_back({index, StrCat(name, index)});
    return entries;
  }
  std::vector<std::string> StoredEntries() { return log_->Read().value().entries; }

  // Copies the data directory as a crash would leave it, and returns the copy's path.
  std::string Copy() {
    const std::string to = dir_ / StrCat("copy", ++copies_);
    CopyAsIfCrashed(dir_ / "data", to);
    return to;
  }
  static std::string NewestLogOf(const std::string& data_dir) {
    std::string newest;
    for (const auto& file : std::filesystem::directory_iterator(data_dir + "/consensus"))
      if (file.path().extension() == ".log") newest = std::max(newest, file.path().string());
    return newest;
  }
  static std::string ReadAll(const std::string& path) {
    std::ifstream file(path, std::ios::binary);
    return {std::istreambuf_iterator<char>(file), {}};
  }
  static uint64_t BytesIn(const std::string& directory) {
    uint64_t bytes = 0;
    for (const auto& file : std::filesystem::directory_iterator(directory)) {
      // A background compaction may delete a file after it was listed.
      std::error_code error;
      const uint64_t size = file.file_size(error);
      EXPECT_TRUE(!error || error == std::errc::no_such_file_or_directory) << error.message();
      if (!error) bytes += size;
    }
    return bytes;
  }

  TempDir dir_;
  const std::unique_ptr<FileSystem> files_ = MakePosixFileSystem();
  ConsensusLog::Self self_;
  std::unique_ptr<ConsensusLog> log_;
  int copies_ = 0;
};

TEST_F(ConsensusLogTest, Restart_PreservesIdentityAndWrites) {
  ASSERT_TRUE(log_->Write("vote", Entries(1, 3, "a")).ok());
  ASSERT_TRUE(log_->Write("", Entries(4, 4, "a")).ok());
  Reopen();
  EXPECT_EQ(log_->self().member, self_.member);
  EXPECT_EQ(log_->self().cluster_uuid, self_.cluster_uuid);
  EXPECT_EQ(log_->self().masters.generation(), 3u);
  const RawRaftNode::PersistedState persisted = log_->Read().value();
  EXPECT_EQ(persisted.start, LogPosition());
  EXPECT_EQ(persisted.hard_state, "vote");
  EXPECT_EQ(persisted.entries, (std::vector<std::string>{"a1", "a2", "a3", "a4"}));
}

TEST_F(ConsensusLogTest, NewEntries_ReplaceAllFromTheFirstOn) {
  ASSERT_TRUE(log_->Write("", Entries(1, 9, "old")).ok());
  ASSERT_TRUE(log_->Write("", Entries(4, 5, "new")).ok());
  const std::vector<std::string> expected = {"old1", "old2", "old3", "new4", "new5"};
  EXPECT_EQ(StoredEntries(), expected);
  Reopen();
  EXPECT_EQ(StoredEntries(), expected);
}

TEST_F(ConsensusLogTest, Trim_IsAtomicAcrossACrash) {
  ASSERT_TRUE(log_->Write("", Entries(1, 9, "a")).ok());
  ASSERT_TRUE(log_->Trim({4, 1}).ok());
  EXPECT_EQ(StoredEntries().front(), "a5");
  EXPECT_EQ(Open(Copy())->Read()->entries.size(), 9u);
  ASSERT_TRUE(log_->Trim({6, 1}).ok());
  ASSERT_TRUE(log_->Write("", Entries(10, 10, "a")).ok());
  for (int start = 0; start < 2; ++start) {
    const RawRaftNode::PersistedState persisted = log_->Read().value();
    EXPECT_EQ(persisted.start, (LogPosition{6, 1}));
    EXPECT_EQ(persisted.entries, (std::vector<std::string>{"a7", "a8", "a9", "a10"}));
    Reopen();
  }
}

TEST_F(ConsensusLogTest, BeginAt_DiscardsAllEntries) {
  ASSERT_TRUE(log_->Write("vote", Entries(1, 9, "a")).ok());
  ASSERT_TRUE(log_->Trim({2, 1}).ok());
  ASSERT_TRUE(log_->BeginAt({5, 7}).ok());
  EXPECT_TRUE(StoredEntries().empty());
  ASSERT_TRUE(log_->Write("", Entries(6, 6, "b")).ok());
  Reopen();
  const RawRaftNode::PersistedState persisted = log_->Read().value();
  EXPECT_EQ(persisted.start, (LogPosition{5, 7}));
  EXPECT_EQ(persisted.hard_state, "vote");
  EXPECT_EQ(persisted.entries, std::vector<std::string>{"b6"});
}

// Whichever sectors of the last write reached the disk, that write is atomic and all earlier writes
// survive.
TEST_F(ConsensusLogTest, PowerLost_LosesTheLastWriteAtMost) {
  const std::string bytes(900, 'x');
  ASSERT_TRUE(log_->Write("first", {{1, bytes}, {2, bytes}}).ok());
  const std::string before = ReadAll(NewestLogOf(dir_ / "data"));
  ASSERT_TRUE(log_->Trim({1, 1}).ok());
  ASSERT_TRUE(log_->Write("second", {{3, bytes}, {4, bytes}, {5, bytes}}).ok());
  const std::string after = ReadAll(NewestLogOf(dir_ / "data"));
  ASSERT_EQ(before.size(), after.size());
  std::vector<size_t> sectors;
  for (size_t at = 0; at < after.size(); at += kSectorBytes)
    if (before.compare(at, kSectorBytes, after, at, kSectorBytes) != 0) sectors.push_back(at);
  ASSERT_GT(sectors.size(), 4u);
  ASSERT_LT(sectors.size(), 10u);
  for (uint32_t lost = 0; lost < 1u << sectors.size(); lost += 7) {
    std::string log = after;
    for (size_t i = 0; i < sectors.size(); ++i)
      if (lost >> i & 1) log.replace(sectors[i], kSectorBytes, before, sectors[i], kSectorBytes);
    const std::string crashed = Copy();
    std::ofstream(NewestLogOf(crashed), std::ios::binary | std::ios::trunc) << log;
    std::unique_ptr<ConsensusLog> opened = Open(crashed);
    ASSERT_NE(opened, nullptr) << "lost " << lost;
    const RawRaftNode::PersistedState persisted = opened->Read().value();
    EXPECT_EQ(persisted.hard_state, lost == 0 ? "second" : "first");
    EXPECT_EQ(persisted.start.index + persisted.entries.size(), lost == 0 ? 5u : 2u);
    opened.reset();
    std::filesystem::remove_all(crashed);
  }
}

TEST_F(ConsensusLogTest, NewestLogGone_IsRefused) {
  ASSERT_TRUE(log_->Write("vote", Entries(1, 3, "a")).ok());
  const std::string damaged = Copy();
  std::filesystem::remove(NewestLogOf(damaged));
  const absl::Status status = OpenConsensusLog(*files_, damaged).status();
  EXPECT_TRUE(HasReason(status, v1::INPUT_OUTPUT)) << status;
  EXPECT_THAT(std::string(status.message()), HasSubstr("is missing"));
}

TEST_F(ConsensusLogTest, WriteAndTrimRepeatedly_DiskUsageIsBounded) {
  constexpr uint64_t kEntryBytes = 100 << 10, kRetained = 40;
  std::mt19937 random(7);
  std::string bytes(kEntryBytes, 0);
  for (char& c : bytes) c = static_cast<char>(random());
  uint64_t most = 0;
  for (uint64_t index = 1; index <= 1000; ++index) {
    ASSERT_TRUE(log_->Write("vote", {{index, bytes}}).ok());
    if (index > kRetained && index % 10 == 0) {
      ASSERT_TRUE(log_->Trim({index - kRetained, 1}).ok());
    }
    if (index % 100 == 0) most = std::max(most, BytesIn(dir_ / "data/consensus"));
  }
  EXPECT_LT(most, 64u << 20);
  RecordProperty("most_mb", static_cast<int>(most >> 20));
  Reopen();
  EXPECT_LE(StoredEntries().size(),
            kRetained + 10);  // the last Trim() was not followed by a Write()
}

TEST_F(ConsensusLogTest, HasConsensusLog_TrueUntilRemoved) {
  EXPECT_TRUE(*HasConsensusLog(*files_, dir_ / "data"));
  EXPECT_TRUE(HasReason(CreateConsensusLog(*files_, dir_ / "data", self_, {}), v1::INVALID));
  log_.reset();
  ASSERT_TRUE(RemoveConsensusLog(*files_, dir_ / "data").ok());
  EXPECT_FALSE(*HasConsensusLog(*files_, dir_ / "data"));
  EXPECT_EQ(Open(dir_ / "data"), nullptr);
  EXPECT_THAT(*files_->List(dir_ / "data"), ::testing::ElementsAre("member.last"));
}

}  // namespace
}  // namespace appendfs
