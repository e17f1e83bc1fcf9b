#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "fuse/files/early_ack_policy.h"
#include "fuse/files/write_position.h"
#include "fuse/files/writeback_errors.h"

namespace appendfs::fuse {

// The write state shared by all handles of one inode: the results of their records, and the file
// size as the kernel sees it. Owned jointly by the handles and the records in flight.
struct InodeWriteState {
  // Without `clock`, the time is that of the system.
  explicit InodeWriteState(std::shared_ptr<EarlyAckPolicy::LastResponse> mount_last_response,
                           const Clock* clock = nullptr)
      : early_ack(std::move(mount_last_response)), clock_(clock) {}

  WritebackErrors errors;
  EarlyAckPolicy early_ack;
  // The writable handles without O_APPEND, and those that have held back bytes which their program
  // must see. While there is one, the kernel must not cache the size, so that the handle learns of
  // each lseek(2) with SEEK_END.
  std::atomic<int> offset_writers = 0;
  // The fills of the page cache that have timed out, and whose bytes have not arrived since
  // (fuse/ops/page_fills.h).
  std::atomic<int> stalled_fills = 0;
  // How much of a final file the fills have delivered since the kernel last dropped its pages.
  std::atomic<uint64_t> filled_bytes = 0;
  // The final size, once the file is known to have been rotated. The kernel's size then falls back
  // to it after each stat(2), while the writes go to a successor.
  std::atomic<uint64_t> rotated_size = UINT64_MAX;

  // Passes ends() on to the next daemon. Null without a keeper; set before any handle.
  std::function<void(const FileEnds&)> save_ends;
  void RestoreEnds(const FileEnds& ends) {
    kernel_size_ = ends.largest;
    current_size_ = ends.current;
    last_write_end_ = ends.last_write;
  }

  // Records a size that was reported to the kernel.
  void RaiseKernelSize(uint64_t size) {
    Raise(kernel_size_, size);
    if (current_size_.exchange(size, std::memory_order_relaxed) != size) Save();
  }
  // Records the end of a write, to which the kernel raises its size.
  void OnWritten(uint64_t end) {
    Raise(kernel_size_, end);
    Raise(current_size_, end);
    last_write_end_.store(end, std::memory_order_relaxed);
    Save();
  }
  // Returns the largest size that the kernel has had.
  uint64_t kernel_size() const { return kernel_size_.load(std::memory_order_relaxed); }
  FileEnds ends() const {
    FileEnds ends{kernel_size(), current_size_, last_write_end_};
    if (const uint64_t size = rotated_size; size != UINT64_MAX) ends.rotated = size;
    return ends;
  }
  // Returns the time for `early_ack`.
  Duration Now() const { return clock_ ? clock_->Monotonic() : SystemClock().Monotonic(); }

 private:
  static void Raise(std::atomic<uint64_t>& size, uint64_t end) {
    uint64_t before = size.load(std::memory_order_relaxed);
    while (before < end && !size.compare_exchange_weak(before, end, std::memory_order_relaxed)) {
    }
  }

  void Save() {
    if (!save_ends) return;
    absl::MutexLock lock(&saving_);
    save_ends(ends());
  }

  const Clock* const clock_;
  absl::Mutex saving_;  // keeps older values from being saved last
  std::atomic<uint64_t> kernel_size_ = 0, current_size_ = 0, last_write_end_ = 0;
};

}  // namespace appendfs::fuse
