// Tests how the data of deleted replicas leaves the journal.

#include <gtest/gtest.h>

#include <cerrno>
#include <string>
#include <vector>

#include "common/str_cat.h"
#include "tests/chunkserver/store/store_core_fixture.h"

namespace appendfs {
namespace {

class StoreErasureTest : public StoreCoreTest {
 protected:
  static inline const std::string kSecret = "password=1234";

  void LogSecretAndDelete() {
    Create(kA);
    Append(kA, kSecret);
    Delete(kA);
  }
  void Delete(ChunkHandle handle) { ASSERT_TRUE(Do(DeleteReplica{handle}).status.ok()); }
  // Runs what the threads of an idle store do. Ignores errors, as they do.
  void Erase() {
    core_->BeginErasure();
    for (int round = 0; round < 3; ++round) {
      if (core_->WantsSegment()) core_->MakeSegment().IgnoreError();
      while (core_->ContinueErasure().value_or(false)) continue;
      core_->MarkIdle().IgnoreError();
    }
  }
  std::string JournalBytes() {
    const std::string directory = layout::JournalDirectory(kDirectory);
    const std::vector<std::string> names = *fs_.List(directory);
    std::string all;
    for (const std::string& name : names) all += *ReadWholeFile(fs_, StrCat(directory, "/", name));
    return all;
  }
  bool JournalHas(const std::string& text) {
    return JournalBytes().find(text) != std::string::npos;
  }
};

TEST_F(StoreErasureTest, IdleStore_ErasesDurablyAndThenWritesNothing) {
  Create(kB);
  Append(kB, "kept");
  LogSecretAndDelete();
  ASSERT_TRUE(core_->Checkpoint().ok());
  Erase();
  fs_.FailPowerAfter(1);
  Erase();
  EXPECT_FALSE(fs_.power_is_off());
  CrashAndOpen();
  EXPECT_FALSE(JournalHas(kSecret));
  EXPECT_EQ(Fetch(kB), "kept");
  EXPECT_FALSE(core_->Holds(kA));
}

TEST_F(StoreErasureTest, BusyStore_ErasesBetweenAppends) {
  Create(kB);
  LogSecretAndDelete();
  core_->BeginErasure();
  std::string expected;
  for (int i = 0; i < 5; ++i) {
    Append(kB, "line\n");
    expected += "line\n";
    ASSERT_TRUE(core_->ContinueErasure().ok());
  }
  CrashAndOpen();
  EXPECT_FALSE(JournalHas(kSecret));
  EXPECT_EQ(Fetch(kB), expected);
}

TEST_F(StoreErasureTest, SecretAtTheEndOfAReusedSegment_IsErased) {
  Create(kA);
  Create(kB);
  Append(kB, std::string(50 << 10, 'x'));
  Append(kA, kSecret);
  for (int i = 0; i < 2; ++i) {
    Append(kB, std::string(40 << 10, 'x'));
    ASSERT_TRUE(core_->Checkpoint().ok());
  }
  Delete(kA);
  ASSERT_TRUE(JournalHas(kSecret));
  Erase();
  EXPECT_FALSE(JournalHas(kSecret));
}

TEST_F(StoreErasureTest, DeletedReplicaHasNothingInTheJournal_CostsNoWrite) {
  Create(kB);
  Append(kB, "old");
  LogSecretAndDelete();
  Erase();
  Create(kC);
  Delete(kC);
  Delete(kB);
  ASSERT_TRUE(core_->MarkIdle().ok());
  MakeSegments();
  fs_.FailPowerAfter(1);
  Erase();
  EXPECT_FALSE(fs_.power_is_off());
}

TEST_F(StoreErasureTest, PowerFailsAtAnyStep_NextProcessCompletesTheErasure) {
  Create(kB);
  std::string expected;
  for (uint64_t step = 1, crashed = 1; crashed != 0; ++step) {
    const ChunkHandle handle(10 + step);
    Create(handle);
    Append(handle, kSecret);
    Append(kB, "line\n");
    expected += "line\n";
    Delete(handle);
    fs_.FailPowerAfter(step);
    Erase();
    crashed = fs_.power_is_off() ? 1 : 0;
    CrashAndOpen();
    Erase();
    ASSERT_FALSE(JournalHas(kSecret)) << step;
    ASSERT_EQ(Fetch(kB), expected) << step;
  }
}

TEST_F(StoreErasureTest, GroupHasFailed_IsOverwrittenBeforeItsSegmentIsLeft) {
  Create(kB);
  LogSecretAndDelete();
  MakeSegments();
  fs_.FailSyncAfter(1, ENOSPC);
  ASSERT_FALSE(Do(MakeAppend(kB, 0, "refused")).status.ok());
  core_->BeginErasure();
  ASSERT_TRUE(core_->MarkIdle().ok());
  Reopen();
  EXPECT_EQ(Fetch(kB), "");
}

TEST_F(StoreErasureTest, JournalWasNotReplayed_IsKept) {
  Create(kA);
  Append(kA, "only in the journal");
  core_ = nullptr;
  ASSERT_TRUE(fs_.FlipBit(layout::CheckpointPath(kDirectory), 12, 0).ok());
  Open();
  Erase();
  EXPECT_TRUE(JournalHas("only in the journal"));
}

TEST_F(StoreErasureTest, DiskHasOnlyItsReserve_ErasureWaitsForSpace) {
  const auto set_free_bytes = [this](uint64_t bytes) {
    fs_.SetSpace(kDirectory, {.total_bytes = 1 << 30, .available_bytes = bytes});
    ASSERT_TRUE(core_->RefreshSpace().ok());
  };
  LogSecretAndDelete();
  set_free_bytes(options_.reserved_bytes);
  Erase();
  EXPECT_TRUE(JournalHas(kSecret));
  set_free_bytes(1 << 30);
  Erase();
  EXPECT_FALSE(JournalHas(kSecret));
}

}  // namespace
}  // namespace appendfs
