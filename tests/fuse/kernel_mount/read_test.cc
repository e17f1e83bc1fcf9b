// Tests what a reader on a kernel mount sees, and when.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <string>
#include <string_view>
#include <thread>

#include "tests/fuse/kernel_mount/kernel_mount.h"

namespace appendfs::fuse {
namespace {

TEST_F(KernelMountTest, Mmap_PrivateReadsAndSharedWriteFails) {
  Create("a", "content");
  int fd = Open("a", O_RDONLY);
  void* map = mmap(nullptr, 7, PROT_READ, MAP_PRIVATE, fd, 0);
  ASSERT_NE(map, MAP_FAILED);
  EXPECT_EQ(std::string_view(static_cast<const char*>(map), 7), "content");
  munmap(map, 7);
  close(fd);
  fd = Open("b", O_RDWR | O_CREAT);
  EXPECT_EQ(write(fd, "content", 7), 7);
  errno = 0;
  EXPECT_EQ(mmap(nullptr, 7, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0), MAP_FAILED);
  EXPECT_EQ(errno, ENODEV);
  close(fd);
}

TEST_F(KernelMountTest, Mmap_SharedWorksOnAReadOnlyMount) {
  Create("a", "content");
  Mount({.read_only = true});
  const int fd = Open("a", O_RDONLY);
  void* map = mmap(nullptr, 7, PROT_READ, MAP_SHARED, fd, 0);
  if (map == MAP_FAILED && errno == ENODEV) GTEST_SKIP() << "needs Linux 6.6";
  ASSERT_NE(map, MAP_FAILED);
  EXPECT_EQ(std::string_view(static_cast<const char*>(map), 7), "content");
  munmap(map, 7);
  close(fd);
}

TEST_F(KernelMountTest, Sendfile_FileCanGrow_IsRefusedAtItsFirstPage) {
  Create("a", std::string(1'000'000, 'x'));
  const int fd = Open("a", O_RDONLY);
  int pipes[2];
  ASSERT_EQ(pipe(pipes), 0);
  EXPECT_EQ(sendfile(pipes[1], fd, nullptr, 1000), -1);
  EXPECT_EQ(errno, EINVAL);
  close(pipes[0]);
  close(pipes[1]);
  close(fd);
}

TEST_F(KernelMountTest, GrowingFile_IsSeenByReaderAndStatAtOnce) {
  Create("a", "one\n");
  const InodeId inode = InodeOf("a");
  const int fd = Open("a", O_RDONLY);
  char bytes[100];
  EXPECT_EQ(read(fd, bytes, sizeof(bytes)), 4);
  EXPECT_EQ(read(fd, bytes, sizeof(bytes)), 0);
  client_.AppendElsewhere(inode, "two\n");
  struct stat status = {};
  EXPECT_EQ(fstat(fd, &status), 0);
  EXPECT_EQ(status.st_size, 8);
  EXPECT_EQ(lseek(fd, 0, SEEK_END), 8);
  EXPECT_EQ(lseek(fd, 4, SEEK_SET), 4);
  EXPECT_EQ(read(fd, bytes, sizeof(bytes)), 4);
  EXPECT_EQ(std::string_view(bytes, 4), "two\n");
  close(fd);
}

TEST_F(KernelMountTest, StatAndRead_WaitForTheOwnQueue) {
  const int fd = Open("a", O_WRONLY | O_CREAT | O_APPEND);
  client_.HoldQueue();
  EXPECT_EQ(write(fd, "abc", 3), 3);
  std::thread later([this] { client_.ReleaseQueue(); });
  EXPECT_EQ(SizeOf("a"), 3);
  later.join();
  client_.HoldQueue();
  EXPECT_EQ(write(fd, "def", 3), 3);
  std::thread again([this] { client_.ReleaseQueue(); });
  EXPECT_EQ(Content("a"), "abcdef");
  again.join();
  close(fd);
}

TEST_F(KernelMountTest, ReadBelowTheEnd_DoesNotWaitForTheQueue) {
  const int fd = Open("a", O_RDWR | O_CREAT | O_APPEND);
  EXPECT_EQ(write(fd, "stored", 6), 6);
  EXPECT_EQ(fsync(fd), 0);
  client_.HoldQueue();
  EXPECT_EQ(write(fd, "queued", 6), 6);
  char below[6];
  EXPECT_EQ(RunWithoutBlocking([&] { return static_cast<int>(pread(fd, below, 6, 0)); }), 6);
  EXPECT_EQ(std::string_view(below, 6), "stored");
  std::thread later([this] { client_.ReleaseQueue(); });
  char bytes[12];
  EXPECT_EQ(pread(fd, bytes, 12, 0), 12);
  later.join();
  EXPECT_EQ(close(fd), 0);
}

TEST_F(KernelMountTest, SeekToDataAndHole_TakesTheFileAsData) {
  const int fd = Open("a", O_RDWR | O_CREAT | O_APPEND);
  EXPECT_EQ(write(fd, "abc", 3), 3);
  EXPECT_EQ(lseek(fd, 1, SEEK_DATA), 1);
  EXPECT_EQ(lseek(fd, 1, SEEK_HOLE), 3);
  EXPECT_ERRNO(lseek(fd, 3, SEEK_DATA), ENXIO);
  EXPECT_ERRNO(lseek(fd, 3, SEEK_HOLE), ENXIO);
  client_.AppendElsewhere(InodeOf("a"), "d");
  EXPECT_EQ(lseek(fd, 3, SEEK_DATA), 3);
  close(fd);
}

}  // namespace
}  // namespace appendfs::fuse
