#include "fuse/inotify/watch_scanner.h"

#include <gtest/gtest.h>
#include <sys/sysmacros.h>

#include <filesystem>
#include <fstream>

#include "common/str_cat.h"
#include "tests/common/temp_dir.h"

namespace appendfs::fuse {
namespace {

class WatchScannerTest : public testing::Test {
 protected:
  void AddProcess(int pid) {
    for (const char* part : {"/fd", "/fdinfo"})
      std::filesystem::create_directories(proc_ / StrCat(pid, part));
  }
  void AddDescriptor(int pid, int fd, const char* target, const char* info) {
    AddProcess(pid);
    std::filesystem::create_symlink(target, proc_ / StrCat(pid, "/fd/", fd));
    std::ofstream(proc_ / StrCat(pid, "/fdinfo/", fd)) << "pos:\t0\nino:\t7\n" << info;
  }
  Watches Scan() { return scanner_.Scan(makedev(0, 0x135), ++now_); }

  static constexpr char kInotify[] = "anon_inode:inotify";
  static constexpr char kWatchOnInode16[] = "inotify wd:1 ino:10 sdev:135 mask:2 ignored_mask:0\n";
  const TempDir proc_;
  WatchScanner scanner_{proc_.path()};
  uint64_t now_ = 0;
};

TEST_F(WatchScannerTest, IsQuiet_OnlyAFullScanAfterTheLastReader) {
  while (!scanner_.is_quiet()) Scan();
  EXPECT_TRUE(scanner_.OnReader(0));
  EXPECT_FALSE(scanner_.OnReader(5));
  for (int scan = 0; scan <= WatchScanner::kFullScanPeriod; ++scan) {
    Scan();
    EXPECT_FALSE(scanner_.is_quiet());
  }
}

TEST_F(WatchScannerTest, SeveralProcesses_MasksOnThisDeviceAreMerged) {
  AddDescriptor(5, 3, kInotify, kWatchOnInode16);
  AddDescriptor(6, 3, kInotify,
                "inotify wd:a ino:10 sdev:135 mask:100 ignored_mask:0\n"
                "inotify wd:b ino:11 sdev:800001 mask:2 ignored_mask:0\ninotify wd:\n");
  AddDescriptor(6, 4, "/some/file", "inotify wd:1 ino:12 sdev:135 mask:2 ignored_mask:0\n");
  const Watches watches = Scan();
  ASSERT_EQ(watches.size(), 1u);
  EXPECT_EQ(watches.at(16).mask, 0x102u);
  std::filesystem::remove_all(proc_ / "6");
  EXPECT_EQ(Scan().at(16).mask, 2u);
}

TEST_F(WatchScannerTest, IdleProcess_IsFoundByTheFullScanAndDatedBack) {
  AddProcess(5);
  for (int scan = 0; scan < 5; ++scan) Scan();
  AddDescriptor(5, 3, kInotify, kWatchOnInode16);
  while (now_ < WatchScanner::kFullScanPeriod) ASSERT_TRUE(Scan().empty());
  EXPECT_LE(Scan().at(16).since_ns, 5u);
}

TEST_F(WatchScannerTest, ProcessThatUsesTheMount_IsFoundByTheNextScan) {
  AddProcess(5);
  for (int scan = 0; scan < 5; ++scan) Scan();
  AddDescriptor(5, 3, kInotify, kWatchOnInode16);
  scanner_.OnReader(5);
  EXPECT_EQ(Scan().size(), 1u);
}

TEST_F(WatchScannerTest, NewProcess_IsFoundByTheNextScan) {
  for (int scan = 0; scan < 5; ++scan) Scan();
  AddDescriptor(5, 3, kInotify, kWatchOnInode16);
  EXPECT_EQ(Scan().at(16).since_ns, 5u);
}

}  // namespace
}  // namespace appendfs::fuse
