#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "client/append_types.h"
#include "client/spool/dead_letter_files.h"
#include "client/spool/journal.h"
#include "client/spool/spool_shares.h"
#include "client/spool/spool_totals.h"
#include "client/spool/spool_types.h"
#include "common/clock.h"
#include "common/os/file_system.h"
#include "common/status.h"

namespace appendfs {

// The files whose spooled batches were written under an exclusive lock. The next mount must not
// deliver them once that lock has passed on. DIR/locks has one line "INODE SESSION" for each, and
// exists only while there are any. Part of a SpoolCore; not thread-safe.
class SpooledLocks {
 public:
  SpooledLocks(FileSystem& disk, const std::string& spool) : disk_(disk), spool_(spool) {}

  // Keeps the saved entries of the files for which `has_batches` returns true.
  absl::Status Load(absl::FunctionRef<bool(InodeId)> has_batches);
  ClientId Find(InodeId inode) const;
  // An unset `session` erases the entry.
  void Set(InodeId inode, ClientId session);
  // Makes the changes durable. Must precede the batches that they describe.
  absl::Status Save();

 private:
  FileSystem& disk_;
  const std::string spool_;
  std::map<InodeId, ClientId> sessions_;
  bool changed_ = false;
};

// The contents of a spool: each file's batches in order, from when an appender spills them until
// they are delivered. A batch is in memory until the journal has it, and again when its appender is
// about to send it.
//
// A state machine that does its own I/O on the local disk, without threads or clock. Its adapter
// (Spool) calls Work after the other methods, and carries out the output.
class SpoolCore {
 public:
  struct Load {
    InodeId inode;
    std::vector<SpooledBatch> batches;
  };
  struct Lost {
    InodeId inode;
    Sequence sequence;
    uint64_t bytes = 0;
    absl::Status why;
  };
  struct Output {
    std::vector<Load> load;  // batches to give to the appenders, in order
    std::vector<std::pair<InodeId, Sequence>> durable;   // each file's newest durable batch
    std::vector<Lost> lost;                              // batches that the local disk has lost
    std::vector<InodeId> empty;                          // files with no batches left
    uint64_t durable_bytes = 0;                          // bytes newly released from memory
    std::map<InodeId, uint64_t> freed;                   // the same bytes by file
    std::vector<std::pair<InodeId, Sequence>> released;  // batches removed before they were written
    // The size of each batch of a provisional inode that was saved in refused/.
    std::vector<std::pair<InodeId, uint64_t>> refused;
  };
  static absl::StatusOr<std::unique_ptr<SpoolCore>> Open(FileSystem& disk, std::string directory,
                                                         SpoolOptions options);

  // Returns the files with batches left by an earlier client. Valid until the first Work.
  std::vector<RecoveredSpoolFile> GetRecovered() const;
  // Returns the number of records that an earlier client may or may not have sent.
  uint64_t RecordsInDoubt() const;

  void Put(InodeId inode, SpooledBatch batch);
  // Records the file's path, in case its records end up in refused/.
  void SetPath(InodeId inode, const std::string& path) { refused_.paths().Set(inode, path); }
  // Saves the recorded paths now, and not with the next batch.
  void SavePaths() {
    refused_.paths().Save([this](InodeId inode) { return queues_.contains(inode); });
  }
  void SetLockSession(InodeId inode, ClientId session) { locks_.Set(inode, session); }
  // Makes the next Work write immediately, because a caller is waiting for durability.
  void Expedite() { urgent_ = true; }
  // Records that all of the file's batches up to `sequence` were appended or refused.
  void Done(InodeId inode, Sequence sequence);
  // Records that this batch can never be appended. Call Done for it afterwards.
  void Refuse(InodeId inode, Sequence sequence, const absl::Status& why);
  // Puts all batches of the provisional inode `from` behind those of `to`, and adds `base` to their
  // sequences. `from` must get no more. A batch that the journal has under `from` is not loaded
  // before the move is durable, and neither are those behind it.
  void Move(InodeId from, InodeId to, Sequence base);
  // Keeps disk space for moves from now on, and for the batches that must be written before them.
  void KeepReserve();
  // Sets whether paths are being resolved, so that a full disk may get that space.
  void SetResolving(bool is_resolving) { is_resolving_ = is_resolving; }
  // Sends all present and future batches of a file, up to `through`, to refused/.
  void RefuseAll(InodeId inode, const absl::Status& why, Sequence through = Sequence(UINT64_MAX));
  // Returns the file's oldest batch, or nullopt if it has none.
  std::optional<Sequence> Oldest(InodeId inode) const;
  bool Has(InodeId inode) const { return queues_.contains(inode); }
  // Returns the logs with this path or inode number, including those that have only had batches.
  std::vector<SpoolBacklog> FindBacklogs(const std::string& file) const;
  // Removes the file's batches up to `through` without delivering or saving them.
  void Drop(InodeId inode, Sequence through);
  // Deletes the file's records in refused/, and starts to replace all segments of the journal, so
  // that no dropped or delivered batch remains in them.
  absl::Status Erase(InodeId inode);
  // Leaves a note in refused/ that names the files whose batches may be appended twice.
  void NoteDuplicates(uint64_t records);
  // Measures the files that other components or an operator may have changed.
  void Recount();
  Output Work(Duration now);
  // Returns when Work should be called again if no event arrives; Duration::max() for never.
  Duration NextWork() const;

  // Returns the bytes that are on the local disk or about to be written.
  uint64_t disk_bytes() const { return journal_->bytes() + unwritten_bytes_; }
  SpoolContents GetContents();
  // Every call must get the same object.
  void UpdateShares(SpoolShares& shares);
  absl::Status CheckInvariants() const;

 private:
  // Holds the unwritten batches of provisional inodes (Spool::Admit), and 10,000 moves. It counts
  // towards the limit, so a small spool has a smaller one.
  static uint64_t ReserveBytes(const SpoolOptions& options) {
    return std::clamp<uint64_t>(options.limit_bytes / 8, 2 << 20, 4 << 20);
  }

  struct Written {
    Sequence sequence;
    SpoolJournal::Location location;
    uint32_t bytes = 0, records = 0;
    WriteTime time;
  };
  struct Unwritten {
    SpooledBatch batch;
    // Set if the journal has the batch, but not yet its move. `batch` then has no bytes.
    std::optional<Written> moved;
  };
  struct Queue {
    std::deque<Written> written;      // batches in the journal, oldest first
    std::deque<Unwritten> unwritten;  // batches only in memory; they follow `written`
    size_t loaded = 0;                // how many batches the appender has
    uint64_t loaded_bytes = 0;
    uint64_t written_bytes = 0;  // payload bytes in `written`
    Sequence dropped;            // batches up to this sequence are neither loaded nor saved
    Sequence done;               // batches up to this sequence may be removed
    Sequence gone;               // batches up to this sequence were removed
    // Batches that were removed from the queue, but are not yet marked in the journal.
    std::vector<SpoolJournal::Location> unmarked;
    std::map<Sequence, absl::Status> refused;
    bool has_logged_refusal = false;
    size_t size() const { return written.size() + unwritten.size(); }
    uint64_t journal_bytes() const {
      return written_bytes + written.size() * spool_format::kRecordHeaderBytes;
    }
    // Returns true if the batch's move is not in the journal yet.
    bool IsMoving(size_t index) const {
      return index >= written.size() && unwritten[index - written.size()].moved;
    }
    uint64_t BytesAt(size_t index) const {
      return index < written.size() ? written[index].bytes
                                    : unwritten[index - written.size()].batch.bytes.size();
    }
    Sequence SequenceAt(size_t index) const {
      return index < written.size() ? written[index].sequence
                                    : unwritten[index - written.size()].batch.sequence;
    }
  };
  struct Refusal {
    absl::Status why;
    Sequence through;
  };

  SpoolCore(FileSystem& disk, std::string directory, const SpoolOptions& options)
      : disk_(disk),
        directory_(directory),
        options_(options),
        refused_(disk, directory),
        locks_(disk, directory),
        reserve_(disk, directory, "room-for-moves", ReserveBytes(options)) {}
  // Moves the UnfinishedLines of a crashed mount to the journal. Recover must come first, because
  // a write deletes the segments whose batches are not held.
  absl::Status RecoverLines();
  void Recover(std::vector<SpoolJournal::Found> found);
  void RefuseNext(InodeId inode, Queue& queue);
  void RemoveDone(InodeId inode, Queue& queue, Output& output);
  absl::Status SaveRefused(InodeId inode, Queue& queue);
  // Returns true if the file's oldest batch is about to be dropped or refused without being sent.
  bool IsDiscarding(InodeId inode, const Queue& queue) const;
  void UpdateBudget();
  void UpdateTotals(const std::set<InodeId>& files);
  bool IsErasing() const {
    return journal_->segments() > 0 && journal_->oldest() <= erase_through_;
  }
  // Returns how many of the file's unwritten batches belong in the next write.
  size_t BatchesToWrite(const Queue& queue) const;
  bool MustWrite(Duration now) const;
  std::vector<SpoolJournal::Entry> EntriesToWrite() const;
  absl::Status Write(Output& output);
  // Like Write, but frees the reserve if that lets a move through.
  absl::Status WriteWithReserve(Output& output);
  void RestoreReserve(Duration now);
  bool HasProvisional() const;
  absl::Status MarkInPlace();
  bool NeedsCompaction() const;
  // Copies live batches out of the oldest segment. Returns false if there is nothing to move.
  absl::StatusOr<bool> CompactOldest();
  void Fill(InodeId inode, Queue& queue, Output& output);
  void Join(Queue& queue, SpooledBatch& batch);
  absl::StatusOr<SpooledBatch> Get(const Queue& queue, size_t index) const;
  void RecordError(const absl::Status& status) {
    if (!status.ok()) error_ = status;
  }

  FileSystem& disk_;
  const std::string directory_;
  const SpoolOptions options_;
  SpoolBudget budget_;
  uint64_t other_bytes_ = 0;     // see SpoolBudget::Usage
  Output next_output_;           // what Drop has left for the next Work to return
  uint32_t erase_through_ = 0;   // the newest segment at the last Erase
  std::set<InodeId> postponed_;  // files whose refused batches wait for a free inode
  DeadLetterFiles refused_;
  SpooledLocks locks_;
  ReserveFile reserve_;
  bool keeps_reserve_ = false, has_reserve_ = false, is_resolving_ = false;
  bool is_draining_ = false;  // see SpoolContents
  Duration next_reserve_at_{};
  std::unique_ptr<SpoolJournal> journal_;
  std::map<InodeId, Queue> queues_;
  SpoolTotals totals_;                        // current except for the files in `changed_`
  std::set<InodeId> changed_;                 // files for the next Work to process
  std::set<InodeId> unwritten_;               // files with batches or marks still to be written
  std::vector<spool_format::Record> moves_;   // moves still to be written
  std::map<InodeId, Refusal> undeliverable_;  // the arguments of RefuseAll
  bool refusing_ = false;                     // RefuseAll has more batches to save
  uint64_t unwritten_bytes_ = 0;
  uint64_t held_bytes_ = 0;    // payload bytes of the live batches in the journal
  uint64_t loaded_bytes_ = 0;  // bytes given to the appenders of all files
  uint64_t loaded_records_ = 0;
  bool urgent_ = false;
  bool compacting_ = false;  // compaction has more to move
  Duration next_write_{};
  uint64_t refused_records_ = 0;
  std::string last_refusal_;
  absl::Status error_;        // the last error of the local disk
  Duration disk_retry_at_{};  // after an error, do not retry the disk before this time
};

}  // namespace appendfs
