#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "client/spool/journal_format.h"
#include "common/os/file_system.h"
#include "common/status.h"

namespace appendfs {

// The segment files of a spool's journal. Records are appended at the end and read back by
// location. Segments are deleted whole, oldest first. Records survive a power failure once Append
// has returned OK. Owned by a SpoolCore; not thread-safe.
class SpoolJournal {
 public:
  struct Options {
    uint64_t segment_bytes = 64ull << 20;  // approximate size of a segment
    // Change nothing on the disk, and allow only Read. Another process may be using the journal;
    // Open then fails with NO_ENTRY if a segment is deleted before it is opened.
    bool read_only = false;
  };
  // The position at which a record begins.
  struct Location {
    uint32_t segment = 0, offset = 0;
    friend bool operator==(const Location&, const Location&) = default;
  };
  struct Entry {
    spool_format::Record record;
    Buffer bytes;
    std::string stamps{};  // of a batch; Read always returns some
  };
  struct Found {
    spool_format::Record record;
    Location location;
  };

  // Opens the journal, and fills `found` with its records in write order. A torn tail is truncated;
  // corrupt records elsewhere are skipped.
  static absl::StatusOr<std::unique_ptr<SpoolJournal>> Open(FileSystem& disk, std::string directory,
                                                            const Options& options,
                                                            std::vector<Found>& found);

  // Returns the batches among `found` that are not marked as delivered, once each, ordered by inode
  // and sequence. A batch that was moved has its new inode and sequence here, but not in Read.
  static std::vector<Found> PendingBatches(std::vector<Found> found);

  // Appends the entries durably, and returns their locations in order. After an error, none of them
  // may be relied on.
  absl::StatusOr<std::vector<Location>> Append(std::span<const Entry> entries);
  // Reads a record with its payload. Returns CHECKSUM_MISMATCH if the disk has lost it.
  absl::StatusOr<Entry> Read(Location location) const;

  // Hold and Release count the live batches in each segment. Segments without any are deleted,
  // oldest first.
  void Hold(Location location) { ++segments_.at(location.segment).held; }
  void Release(Location location);
  // Marks delivered batches by overwriting their headers, which needs no free disk space. Each list
  // has the batches of one file, in order. Batches that no longer need a mark are removed from the
  // lists.
  absl::Status MarkInPlace(std::span<std::vector<Location>* const> files);
  // Ends the current segment, so that it can be deleted too. Without live batches, none remains.
  void End();
  void set_segment_bytes(uint64_t bytes) { options_.segment_bytes = bytes; }

  uint64_t bytes() const { return bytes_; }
  // Returns the size of the corrupt ranges that Open has skipped.
  uint64_t damaged_bytes() const { return damaged_bytes_; }
  // Returns the size of the synced records that Open has not found, because a segment is missing or
  // its end is damaged. Every Open finds this loss again until ResetExtent is called.
  uint64_t missing_bytes() const { return missing_bytes_; }
  absl::Status ResetExtent() { return ShrinkExtent(oldest()); }
  // Returns the oldest segment, which pins all later ones, or 0 if there is none.
  uint32_t oldest() const { return segments_.empty() ? 0 : segments_.begin()->first; }
  uint32_t newest() const { return last_number_; }
  size_t segments() const { return segments_.size(); }

 private:
  struct Segment {
    std::unique_ptr<LocalFile> file;
    uint64_t bytes = 0;
    uint64_t held = 0;
  };

  SpoolJournal(FileSystem& disk, std::string directory, const Options& options)
      : disk_(disk), directory_(std::move(directory)), options_(options) {}
  std::string PathOf(uint32_t segment) const;
  absl::Status Scan(uint32_t number, Segment segment, bool last, std::vector<Found>& found);
  absl::StatusOr<Entry> ReadOnce(Location location) const;
  bool IsDiskWorking() const;
  absl::Status Begin();
  void DiscardFailedWrite();
  // Turns one batch record into a mark. Returns false if the record cannot be marked.
  absl::StatusOr<bool> MarkInPlace(Location location);
  void DropDead();
  std::string ExtentPath() const;
  spool_format::Extent ReadExtent() const;
  // Returns the extent of the present segments with numbers in this range.
  spool_format::Extent MeasureExtent(uint32_t first, uint32_t last) const;
  absl::Status WriteExtent();
  // Durably stops claiming the segments before `first`.
  absl::Status ShrinkExtent(uint32_t first);

  FileSystem& disk_;
  const std::string directory_;
  Options options_;
  std::map<uint32_t, Segment> segments_;  // segments by number; if writing_, the last one is active
  uint32_t last_number_ = 0;
  bool writing_ = false;
  Sequence segment_tag_;  // random tag of the segment being written
  uint64_t bytes_ = 0;
  uint64_t damaged_bytes_ = 0;
  uint64_t missing_bytes_ = 0;
  std::unique_ptr<LocalFile> extent_file_;  // null until it is written
  uint32_t extent_first_ = 0;               // earlier segments are deleted, or about to be
};

}  // namespace appendfs
