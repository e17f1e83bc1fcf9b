#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "client/restart/request_journal.h"
#include "client/restart/shared_records.h"
#include "client/write_context.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

// A copy of the append queues in shared memory. A record is added before its write returns, and a
// batch's boundaries and sequence number are stored before it is first sent. The next process
// therefore resends exactly the same batches, which the primaries deduplicate. A batch is erased
// when it has an outcome, or when the spool is responsible for it.
//
// Records are identified by entry numbers, which increase. Thread-safe, but the calls for one batch
// must not run concurrently.
class QueueJournal {
 public:
  // The entries of one batch, inclusive. `first` is 0 if it has none.
  struct Entries {
    uint64_t first = 0, last = 0;
  };

  QueueJournal(SharedRecords& records, RequestJournal& requests);

  // The numbers of a kLineRemainder record. An observer is a thread id plus one, or 0. While bytes
  // move from the remainder to the queue, the last two numbers are the key of their record.
  enum RemainderField {
    kRemainderRequest,
    kSizeBefore,
    kOwnerBefore,
    kOwnerAfter,
    kObserverBefore,
    kObserverAfter,
    kMovedToLog,
    kMovedToEntry
  };

  // Adds a record and returns its entry number.
  uint64_t Add(InodeId inode, std::optional<FileOffset> expected, std::string_view record,
               const WriteContext& context, Duration now);
  // Removes a record that was never sent.
  void Withdraw(InodeId inode, uint64_t entry);
  void SetSequence(InodeId inode, Entries entries, Sequence sequence, ClientId client);
  // Forgets the sequence number of a batch that is certainly not in the file.
  void ClearSequence(InodeId inode, Entries entries);
  void Complete(InodeId inode, Entries entries, const absl::Status& outcome);
  // Removes the batches up to `newest`, because the spool has stored or delivered them.
  void OnSpooled(InodeId inode, Sequence newest);
  // A provisional inode numbers its own batches, and the next process must continue after them.
  // Call SaveLastBatch before OnSpooled.
  void SaveLastBatch(InodeId provisional, Sequence newest);
  Sequence LastBatch(InodeId provisional) const;

  // Returns nullopt unless a pending write request has been queued, by any process. Otherwise
  // returns the record's failure, or OK if it has not failed so far.
  std::optional<absl::Status> FindWrite(uint64_t request) const;

  // The failure of a record after its write had returned, until the handle has reported it.
  void SetWriteError(uint64_t handle, const absl::Status& error);
  void ClearWriteError(uint64_t handle) { records_.Erase({RecordKind::kWriteError, handle}); }
  absl::Status GetWriteError(uint64_t handle) const;

  // --- taking over from an earlier process ----------------------------------------

  // Finishes a Complete or Add that was cut short, and notes which pending requests have been
  // queued. Call it first, after RequestJournal::AdoptNotes.
  void Recover();

  struct SavedRecord {
    uint64_t entry = 0, handle = 0;
    std::optional<FileOffset> expected;
    std::string bytes;
    Duration queued_at{};  // monotonic
  };
  // A numbered batch, or without `sequence` a single record that belongs to no batch yet.
  struct SavedBatch {
    Entries entries;
    Sequence sequence;
    ClientId client;
    std::vector<SavedRecord> records;
  };
  std::vector<InodeId> QueuedFiles() const;
  // Returns the file's queue in order.
  std::vector<SavedBatch> Load(InodeId inode);

  // Loaded records have lost their callbacks, so their failures go to this listener, which may be
  // null. When SetFailureListener returns, no call to the previous listener is running.
  using FailureListener = std::function<void(uint64_t handle, const absl::Status&)>;
  void SetFailureListener(FailureListener listener);
  void OnLoadedRecordFailed(uint64_t handle, const absl::Status& error);

 private:
  // Reports the outcome of a batch that is marked as done, and erases it. May be repeated.
  void Finish(InodeId inode, Entries entries, const absl::Status& outcome);
  // Saves the current bytes of `remainder` again, without the first `skipped`, and with the key of
  // the queued record that they are moving to, if any.
  void RewriteRemainder(const SharedRecords::Record& remainder, size_t skipped,
                        SharedRecords::Key moved_to = {});

  SharedRecords& records_;
  RequestJournal& requests_;
  std::atomic<uint64_t> last_entry_ = 0;

  absl::Mutex listener_mutex_;
  FailureListener listener_ ABSL_GUARDED_BY(listener_mutex_);
};

}  // namespace appendfs
