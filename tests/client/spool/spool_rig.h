#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/spool/spool_core.h"
#include "common/util/crc32c.h"
#include "tests/sim/sim_file_system.h"

namespace appendfs {

// A SpoolCore on a disk that can lose power, and the batches that it has loaded.
class SpoolCoreTest : public testing::Test {
 protected:
  SpoolCoreTest() {
    EXPECT_TRUE(disk_.MakeDirectory("/spool").ok());
    EXPECT_TRUE(disk_.SyncDirectory("/").ok());
    options_.segment_bytes = 2000;
    options_.window_batches = 6;
    Open();
  }
  void Open() {
    core_.reset();
    auto core = SpoolCore::Open(disk_, "/spool", options_);
    ASSERT_TRUE(core.ok()) << core.status();
    core_ = *std::move(core);
  }
  // Starts a new client after a power failure, or after this one was killed.
  void Restart(bool power) {
    core_.reset();
    if (power)
      disk_.Crash(++seed_);
    else
      disk_.Kill();
    loaded_.clear();
    Open();
    Work();
  }
  static SpooledBatch Batch(uint64_t sequence, const std::string& bytes) {
    return {Sequence(sequence), std::nullopt, Buffer::From(bytes), Crc32c(bytes), 1};
  }
  void Put(uint64_t inode, uint64_t sequence, const std::string& bytes) {
    SpooledBatch batch = Batch(sequence, bytes);
    batch.written.wall_ns = ++wall_;
    core_->Put(InodeId(inode), std::move(batch));
  }
  void Done(uint64_t inode, uint64_t sequence) { core_->Done(InodeId(inode), Sequence(sequence)); }
  SpoolCore::Output Work() {
    now_ += std::chrono::seconds(2);  // every write is due
    SpoolCore::Output output = core_->Work(now_);
    EXPECT_EQ(core_->CheckInvariants(), absl::OkStatus());
    for (const SpoolCore::Load& load : output.load)
      for (const SpooledBatch& batch : load.batches)
        loaded_[load.inode.value()].push_back(std::to_string(batch.sequence.value()) + ":" +
                                              std::string(batch.bytes.view()));
    return output;
  }

  static std::string BytesOf(uint64_t sequence, size_t length) {
    return std::to_string(1000 + sequence) + std::string(length, 'x');
  }
  // Returns batches 1 to `last` except `missing`, in the format of loaded_.
  static std::vector<std::string> AllBut(uint64_t missing, uint64_t last, size_t length) {
    std::vector<std::string> all;
    for (uint64_t i = 1; i <= last; ++i)
      if (i != missing) all.push_back(std::to_string(i) + ":" + BytesOf(i, length));
    return all;
  }
  std::string SegmentWith(const std::string& batch) {
    const std::vector<std::string> names = *disk_.List("/spool");
    for (const std::string& name : names)
      if (ReadWholeFile(disk_, "/spool/" + name)->find(batch) != std::string::npos)
        return "/spool/" + name;
    return "";
  }
  // Returns the offset of the batch's record in the segment.
  uint64_t OffsetOf(const std::string& batch, const std::string& segment) {
    return ReadWholeFile(disk_, segment)->find(batch) - spool_format::kRecordHeaderBytes;
  }

  static constexpr char kFirstSegment[] = "/spool/journal-0000000000000001";

  SimFileSystem disk_;
  SpoolOptions options_;
  std::unique_ptr<SpoolCore> core_;
  std::map<uint64_t, std::vector<std::string>> loaded_;  // by inode, in order
  Duration now_ = std::chrono::seconds(1000);
  uint64_t wall_ = 0, seed_ = 0;
};

}  // namespace appendfs
