#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "absl/synchronization/mutex.h"
#include "client/restart/restart_journal.h"

namespace appendfs::fuse {

// Keeps each request of the kernel in shared memory from the moment it is read until it has been
// answered, because the kernel delivers a request only once. Thread-safe.
class PendingRequests {
 public:
  explicit PendingRequests(RestartJournal& journal) : journal_(journal) {}

  // Shared memory for one thread to read requests into. A request that is read there survives even
  // if the process dies before read(2) returns.
  class Buffer {
   public:
    explicit Buffer(PendingRequests& requests);
    ~Buffer();
    Buffer(const Buffer&) = delete;
    std::span<char> bytes() const { return bytes_; }
    // Frees the memory behind the first `size` bytes. No request may be read into it afterwards.
    void Shrink(size_t size);

   private:
    SharedRecords& records_;
    const SharedRecords::Key key_;
    const std::span<char> bytes_;
  };

  // Call it when a request has been read. RequestJournal::End must follow its reply.
  void OnRead(std::string_view request);
  // Call it for a request whose reply has bypassed libfuse.
  void OnAnswered(uint64_t request) { journal_.requests.End(request); }
  // Call it before the request's buffer is reused. Copies the request if it has no reply yet.
  void OnServed(std::string_view request);

  // Finds the requests that earlier daemons have read and not answered. `is_waiting` asks the
  // kernel about one. Call it before the first Buffer is created.
  void Recover(const std::function<bool(uint64_t request)>& is_waiting);
  // Answers those requests with EIO, except for the ones that take or release locks.
  void FailRecovered(int device);
  // Returns the next of those requests, oldest first.
  std::optional<std::string> TakeRecovered();
  bool has_recovered() const { return recovered_count_.load(std::memory_order_relaxed) > 0; }
  // Returns the kernel's first request, which a new libfuse session needs to see again.
  std::optional<std::string> InitRequest() const;

  // Returns true if the kernel is waiting for the reply to a request that was read from `device`.
  // If a signal has interrupted the caller, the kernel then reports that again.
  static bool IsWaiting(int device, uint64_t request);

 private:
  RestartJournal& journal_;
  std::atomic<uint64_t> last_buffer_ = 0;
  std::atomic<size_t> recovered_count_ = 0;
  absl::Mutex mutex_;
  std::deque<std::string> recovered_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::fuse
