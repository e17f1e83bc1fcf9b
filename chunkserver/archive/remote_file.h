#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "common/buffer.h"
#include "common/os/file_system.h"

namespace appendfs {

// A read-only File whose bytes come from ranged requests, and are then cached. One request runs at
// a time, so concurrent readers of a range fetch it once. Thread-safe.
class RemoteFile final : public LocalFile {
 public:
  // Returns exactly the range.
  using Fetch = std::function<absl::StatusOr<std::string>(uint64_t offset, uint64_t length)>;
  // Keeps `cached_bytes` current, which must outlive this object.
  RemoteFile(Fetch fetch, uint64_t size, std::atomic<uint64_t>& cached_bytes)
      : fetch_(std::move(fetch)), size_(size), cached_bytes_(cached_bytes) {}
  ~RemoteFile() override { cached_bytes_ -= own_bytes_; }

  // Returns the range, clamped to the file. If it has to be fetched and `read_ahead` is set, the
  // same request fetches up to 32 MiB.
  absl::StatusOr<Buffer> ReadRange(uint64_t offset, uint64_t length, bool read_ahead = false) const;

  absl::StatusOr<size_t> Read(uint64_t offset, char* into, size_t length) const override;
  absl::StatusOr<uint64_t> Size() const override { return size_; }
  using LocalFile::Write;
  absl::Status Write(uint64_t, std::span<const std::string_view>) override { return SyncOnce(); }
  absl::Status Truncate(uint64_t) override { return SyncOnce(); }

 private:
  absl::Status SyncOnce() override { return MakeError(v1::READ_ONLY, "an object is read-only"); }
  std::optional<Buffer> FindCached(uint64_t offset, uint64_t length) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Fetch fetch_;
  const uint64_t size_;
  std::atomic<uint64_t>& cached_bytes_;

  mutable absl::Mutex mutex_;
  mutable bool is_idle_ ABSL_GUARDED_BY(mutex_) = true;
  mutable absl::Status last_fetch_ ABSL_GUARDED_BY(mutex_);
  mutable std::vector<std::pair<uint64_t, Buffer>> ranges_ ABSL_GUARDED_BY(mutex_);
  mutable uint64_t own_bytes_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace appendfs
