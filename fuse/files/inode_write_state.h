#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

#include "fuse/files/early_ack_policy.h"
#include "fuse/files/writeback_errors.h"

namespace appendfs::fuse {

// The write state shared by all handles of one inode: the results of their records, and the file
// size as the kernel sees it. Owned jointly by the handles and the records in flight.
struct InodeWriteState {
  explicit InodeWriteState(std::shared_ptr<EarlyAckPolicy::LastResponse> mount_last_response)
      : early_ack(std::move(mount_last_response)) {}

  WritebackErrors errors;
  EarlyAckPolicy early_ack;
  // The writable handles without O_APPEND. While there is one, the kernel must not cache the size,
  // so that the handle learns what lseek(2) with SEEK_END returns.
  std::atomic<int> offset_writers = 0;
  // The final size, once the file is known to have been rotated. The kernel's size then falls back
  // to it after each stat(2), while the writes go to a successor.
  std::atomic<uint64_t> rotated_size = UINT64_MAX;

  // Records a size that was reported to the kernel, or that the kernel derived from a write's
  // offset and length.
  void RaiseKernelSize(uint64_t end) {
    uint64_t before = kernel_size_.load(std::memory_order_relaxed);
    while (before < end &&
           !kernel_size_.compare_exchange_weak(before, end, std::memory_order_relaxed)) {
    }
  }
  // Returns the end of the file that SEEK_END and RWF_APPEND use on this host.
  uint64_t kernel_size() const { return kernel_size_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> kernel_size_ = 0;
};

}  // namespace appendfs::fuse
