#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "chunkserver/store/journal/group.h"
#include "common/buffer.h"
#include "common/os/file_system.h"
#include "common/status.h"

namespace appendfs {

// The location and header of one group in a journal segment.
struct GroupRef {
  size_t segment = 0;
  uint64_t offset = 0;  // byte offset of the group within the segment
  GroupHeader header;
  bool records_intact = false;
};

// The raw result of scanning the journal segments, before replay interprets it.
struct JournalScan {
  std::vector<GroupRef> groups;   // groups from `first_live` on, by ascending sequence
  uint64_t claimed_durable = 0;   // highest `durable` in any header
  uint64_t highest_sequence = 0;  // highest sequence in any header
};

// Manages the journal segments of one data directory. It writes groups to the current segment,
// reuses segments that are no longer needed, and reads everything back at startup. It does not
// interpret the contents of groups. layout.h has the format.
//
// Write and WriteMark must be called by one thread at a time, and MakeSegment by one other thread.
// The remaining methods are thread-safe. No lock is held during file I/O.
class Journal {
 public:
  struct Options {
    // The first segment is small, so that a new data directory starts quickly.
    uint64_t first_segment_bytes = 16 << 20;
    uint64_t segment_bytes = 64 << 20;
    uint64_t max_bytes = 512 << 20;
    bool read_only = false;  // if true, only Scan and ReadGroup may be called
  };

  // Opens and syncs the segments in `directory`, which must exist. Anything that an earlier process
  // wrote but did not sync is then either visible and durable, or absent.
  static absl::StatusOr<std::unique_ptr<Journal>> Open(FileSystem& fs, std::string directory,
                                                       uint64_t journal_id, const Options& options);

  // Returns all groups from `first_live` on. Segments without such a group stay free. Called at
  // startup.
  JournalScan Scan(uint64_t first_live);
  // Returns the groups from `first_live` to `last`, omitting failed ones. Called after startup, by
  // the thread that calls Trim.
  std::vector<GroupRef> LiveGroups(uint64_t first_live, uint64_t last) const;
  // Reads the records and payloads of a group.
  absl::StatusOr<Buffer> ReadGroup(const GroupRef& group) const;
  // Schedules an intact group to be rewritten in place by FlushRewrite. A group with a failed sync
  // may be readable from the page cache without being on disk, because the kernel forgets which
  // pages it failed to write. No group follows such a group, so only the last one is in doubt.
  void ScheduleRewrite(const GroupRef& group);
  // Durably rewrites the group passed to ScheduleRewrite, if any. No change may be acknowledged
  // until this has returned OK. After NO_SPACE, the caller can retry later.
  absl::Status FlushRewrite();
  uint64_t id() const { return journal_id_; }
  // Completes startup: the next group gets the sequence `next` and follows `previous`.
  void StartAt(uint64_t next, uint64_t previous);
  // Gives the next group at least the sequence `next`. Groups name their predecessor, so the gap is
  // harmless.
  void SkipTo(uint64_t next);

  // Returns the aligned size of the largest group that can be written now.
  uint64_t AvailableBytes() const;
  uint64_t segment_bytes() const { return options_.segment_bytes; }
  uint64_t max_bytes() const { return options_.max_bytes; }
  // Writes one group of at most AvailableBytes() and makes it durable. After NO_SPACE the caller
  // may try another group. The failed group then has no effect, unless the process exits before
  // another group is durable.
  absl::Status Write(GroupWriter& group);
  // Durably writes a mark, which records that the last group is durable. Replay can then
  // distinguish corruption of that group from a torn write, and ignores any group that failed after
  // it. Does nothing if the mark already exists or the journal has no space. An idle journal also
  // leaves a doomed segment with a mark.
  absl::Status WriteMark();
  // Returns true if WriteMark has a mark to write.
  bool WantsMark() const;

  uint64_t written() const;  // sequence of the last group written
  uint64_t durable() const;  // sequence of the last group synced

  // Returns true if another segment should be created, because no free segment has the size passed
  // to Request.
  bool WantsSegment() const;
  void Request(uint64_t bytes);
  // Creates, zero-fills and syncs one more segment. Can take a long time.
  absl::Status MakeSegment();
  // Releases the groups before `first_live`, so that their segments can be reused.
  void Trim(uint64_t first_live);

  // --- Erasing the data of deleted replicas. A segment is *doomed* while it may hold a group that
  // is being erased. The writer leaves a doomed segment, Trim frees it, and EraseSegment zeroes it.

  // Notes that the groups up to `sequence` may hold deleted data.
  void OnDeleted(uint64_t sequence);
  // Dooms the segments with such groups. Those that an earlier process has written always count.
  void BeginErasure();
  // Overwrites the records and payloads in one free, doomed segment with zeros. Group headers stay,
  // as evidence of what was durable. Returns false if there is no such segment. Called by the
  // thread that calls Trim.
  absl::StatusOr<bool> EraseSegment();
  // Returns true if the erasure cannot continue until Trim has freed a doomed segment.
  bool ErasureAwaitsTrim() const;

  uint64_t live_bytes() const;  // bytes that a replay would read
  bool full() const;            // no free segment is large enough, and the journal cannot grow

 private:
  struct Segment {
    std::string path;
    std::shared_ptr<File> file;  // the segment file; reopened after NO_SPACE
    uint64_t bytes = 0;
    enum class Use { kFree, kLive, kCurrent, kErasing } use = Use::kFree;
    uint64_t last_sequence = 0;
    // No older group is left in the file, whose end keeps the groups of its earlier uses. 0 if that
    // is unknown.
    uint64_t oldest_sequence = 0;
  };

  Journal(FileSystem& fs, std::string directory, uint64_t journal_id, const Options& options)
      : fs_(fs), directory_(std::move(directory)), journal_id_(journal_id), options_(options) {}
  void ScanSegment(size_t index, uint64_t first_live, JournalScan& into) const;
  absl::Status OpenSegment(Segment& segment) const;
  // Reopens the segment after a write failed with NO_SPACE, so that later writes use a new file
  // description.
  absl::Status Reopen(Segment& segment, const absl::Status& why);
  // Reads the bytes [from, to) of a group from its segment.
  absl::StatusOr<std::string> ReadAt(const GroupRef& group, uint64_t from, uint64_t to) const;
  uint64_t RoomInCurrent() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return current_ ? current_->bytes - position_ : 0;
  }
  uint64_t LargestFree() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool MayGrow() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool MarkIsDue() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status MakeFile(Segment& segment);
  bool IsDoomed(const Segment& segment) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return segment.oldest_sequence < erase_below_;
  }
  // Returns a free segment of at least `bytes`, if possible one that is not doomed, or null.
  Segment* FindFree(uint64_t bytes) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Returns true if the next write of `bytes` leaves the current segment because that is doomed.
  bool LeavesDoomed(uint64_t bytes) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Segment& SegmentFor(uint64_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  FileSystem& fs_;
  const std::string directory_;
  const uint64_t journal_id_;
  const Options options_;

  mutable absl::Mutex mutex_;
  // All segments of the journal. The list never shrinks, and a segment's path and size do not
  // change.
  std::vector<std::unique_ptr<Segment>> segments_ ABSL_GUARDED_BY(mutex_);
  Segment* current_ ABSL_GUARDED_BY(mutex_) = nullptr;
  uint64_t position_ ABSL_GUARDED_BY(mutex_) = 0;       // write offset in the current segment
  bool growth_failed_ ABSL_GUARDED_BY(mutex_) = false;  // the last MakeSegment failed
  uint64_t requested_ ABSL_GUARDED_BY(mutex_) = 1;
  uint32_t next_number_ ABSL_GUARDED_BY(mutex_) = 1;
  uint64_t next_ ABSL_GUARDED_BY(mutex_) = 1;
  uint64_t written_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t durable_ ABSL_GUARDED_BY(mutex_) = 0;
  std::optional<GroupRef> rewrite_ ABSL_GUARDED_BY(mutex_);  // the group to rewrite
  // The bytes of the group to rewrite, kept in memory after a failed rewrite.
  std::string rewrite_content_ ABSL_GUARDED_BY(mutex_);
  uint64_t marked_ ABSL_GUARDED_BY(mutex_) = 0;  // `durable` in the last header written
  // True if the last group write failed. The failed group at `position_` may still look intact.
  bool has_failed_ ABSL_GUARDED_BY(mutex_) = false;
  uint64_t deleted_below_ ABSL_GUARDED_BY(mutex_) = 1;  // see OnDeleted
  uint64_t erase_below_ ABSL_GUARDED_BY(mutex_) = 0;    // its value at the last BeginErasure
};

}  // namespace appendfs
