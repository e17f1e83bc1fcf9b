#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/restart/shared_records.h"

namespace appendfs {

// Tracks the requests that the client's owner has received and not yet answered, and keeps notes on
// what has been done for them. If the process dies, its successor serves these requests again, and
// the notes keep it from doing anything twice. Request ids are nonzero and never reused.
// Thread-safe.
class RequestJournal {
 public:
  explicit RequestJournal(SharedRecords& records) : records_(records) {}

  // Marks this thread as serving `request` for the duration of the scope.
  class Scope {
   public:
    explicit Scope(uint64_t request);
    ~Scope();
    Scope(const Scope&) = delete;
  };
  // Returns the request that this thread is serving, or 0.
  static uint64_t Current();

  // Begin does nothing for a request that is already pending. Call End after the answer has been
  // sent; it erases the notes.
  void Begin(uint64_t request);
  void End(uint64_t request);
  bool IsPending(uint64_t request) const;

  // Takes over the notes of an earlier process. Call it after Begin for each request that is still
  // waiting. The notes on all other requests are erased.
  void AdoptNotes();

  // Stores or replaces a note. Does nothing unless the request is pending.
  void Note(uint64_t request, RecordKind kind, SharedRecords::Numbers numbers,
            std::string_view bytes = {});
  // Like Note, for the many requests of a batch, of which few are still pending.
  void NoteAll(absl::Span<const uint64_t> requests, RecordKind kind, SharedRecords::Numbers numbers,
               std::string_view bytes = {});
  std::optional<SharedRecords::Record> FindNote(uint64_t request, RecordKind kind) const;

 private:
  SharedRecords& records_;
  mutable absl::Mutex mutex_;
  // The pending requests, each with one bit per kind of note that it has.
  absl::flat_hash_map<uint64_t, uint64_t> pending_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
