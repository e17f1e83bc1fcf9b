#pragma once

#include <memory>
#include <utility>

#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"

namespace appendfs {

// Stands for a file that was opened for reading during an outage. It has no records and no data:
// the reader calls Open, and reads the result. Thread-safe.
class DeferredFile final : public File {
 public:
  DeferredFile(InodeId node, InodeId log) : node_(node), log_(log) {}

  // Returns the real file, which then stays open. Waits for the cluster.
  absl::StatusOr<std::shared_ptr<File>> Open(Client& client) {
    if (absl::MutexLock lock(&mutex_); opened_ != nullptr) return opened_;
    APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<File> file, client.OpenToRead(node_));
    absl::MutexLock lock(&mutex_);
    if (opened_ == nullptr) opened_ = file;
    return file;
  }

  InodeId inode() const override { return node_; }
  InodeId log() const override { return log_; }
  void AppendAsync(std::string_view, Appended done) override { std::move(done)(NotOpen()); }
  void AppendAtAsync(FileOffset, std::string_view, Appended done) override {
    std::move(done)(NotOpen());
  }
  void FlushAsync(absl::AnyInvocable<void() &&> done) override { std::move(done)(); }
  absl::StatusOr<FileOffset> Append(std::string_view) override { return NotOpen(); }
  absl::Status Flush() override { return absl::OkStatus(); }
  uint64_t max_record_bytes() const override { return 0; }
  uint64_t queued_bytes() const override { return 0; }
  bool in_doubt() const override { return false; }
  absl::Status AwaitRoom(uint64_t) override { return NotOpen(); }
  absl::StatusOr<Buffer> Read(FileOffset, uint64_t) override { return NotOpen(); }
  absl::StatusOr<uint64_t> Size() override { return NotOpen(); }
  absl::StatusOr<FileStatus> Stat() override { return NotOpen(); }

 private:
  static absl::Status NotOpen() {
    return MakeError(v1::UNREACHABLE, "the file was opened for reading during an outage");
  }

  const InodeId node_, log_;
  absl::Mutex mutex_;
  std::shared_ptr<File> opened_ ABSL_GUARDED_BY(mutex_);
};

inline DeferredFile* AsDeferred(File& file) { return dynamic_cast<DeferredFile*>(&file); }

}  // namespace appendfs
