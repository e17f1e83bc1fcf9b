#pragma once

#include <cstdint>
#include <optional>

namespace appendfs::fuse {

// The places where a program on this host may believe that a file ends.
struct FileEnds {
  uint64_t largest = 0;     // the largest size that the kernel has had
  uint64_t current = 0;     // the last reported size, raised by later writes; RWF_APPEND uses it
  uint64_t last_write = 0;  // the end of the last write through any handle
  std::optional<uint64_t> rotated;  // the final size, if the file is known to have been rotated
  std::optional<uint64_t> queried;  // the true size, if it has just been queried
  bool is_through_log = false;      // see FileHandle::is_through_log
};

// Decides what a write(2) without O_APPEND means for an append-only file. The kernel sends an
// offset, but other hosts may have extended the file since the program last checked its size. There
// is one instance per open file, guarded by its owner.
//
// A write that continues where the program's last write ended, or starts at the size reported to
// this host, is an append: its record goes to the true end of the file. Once the program has left a
// gap or lost a record, exact offsets matter, and the file must end exactly where it writes. After
// a rotation, offsets continue through the successors, while the reported size stands still.
class WritePosition {
 public:
  // `from_empty` means that the file is known to have been empty when it was opened.
  explicit WritePosition(bool from_empty) : wrote_all_(from_empty) {
    if (from_empty) next_ = 0;
  }

  enum class WriteKind {
    kAppend,    // append at the current end of the file
    kAppendAt,  // append only if the file ends at the write's offset
    kGap,       // fill with zeros from GapBegin() to the write's offset, then as kAppendAt
    kQueryEnd,  // the caller must query the file's true size and classify the write again
    kRefused,   // the write is rejected: it would overwrite data or leave a forbidden gap
  };
  // Classifies a write at `offset`. The size of a rotated file never needs a query.
  WriteKind Classify(uint64_t offset, const FileEnds& ends) const;

  uint64_t GapBegin() const { return next_.value_or(0); }
  // Returns where a file with the true size `size` ends for this handle. That is further on if the
  // handle has written all of it and has continued in a successor.
  uint64_t EndOfOwnData(uint64_t size) const;
  // Returns true if the file, which ends at `end`, may be extended with zeros. It must be empty or
  // written entirely through this handle, and the zeros must not replace a lost record.
  bool MayFillFrom(uint64_t end) const;
  bool is_exact() const { return exactly_; }

  // Sets the size that the program has got at the open, or from its last lseek(2) with SEEK_END.
  // Returns true if it has changed. It is not part of the encoded position.
  bool SetReportedEnd(uint64_t size);
  // Records such a seek, which counts until the next write.
  void OnSought() { has_sought_ = true; }
  bool has_sought() const { return has_sought_; }
  // Returns true if the handle's last write has ended beyond `offset`, and the program has not
  // asked for the end of the file since.
  bool HasWrittenPast(uint64_t offset) const { return offset < next_ && !has_sought_; }
  // Records a queued write. If the write fails before it returns, OnRefused reverts this.
  void OnQueued(WriteKind kind, uint64_t offset, uint64_t size);
  // Records a write with O_APPEND. `offset` is the end of the file that the kernel assumed.
  void OnAppended(uint64_t offset, uint64_t size);
  // Records a failure that was returned to the program, so its file position has not advanced.
  void OnRefused(uint64_t offset, uint64_t size);
  // Records the loss of a record after its write had returned. No other data may take its place.
  void OnLost();

  // The position as two numbers, for the mount's shared memory.
  struct Encoded {
    uint64_t flags = 0, next = 0;
  };
  Encoded Encode() const;
  static WritePosition Decode(Encoded encoded);

 private:
  // Returns true if the program may have been given `offset` as the end of the file.
  bool IsReportedEnd(uint64_t offset, const FileEnds& ends) const;
  void Advance(uint64_t offset, uint64_t size);

  std::optional<uint64_t> next_;  // where the program assumes that its last write ended
  uint64_t reported_end_ = 0;
  bool wrote_all_;
  bool exactly_ = false;
  bool has_sought_ = false;
};

}  // namespace appendfs::fuse
