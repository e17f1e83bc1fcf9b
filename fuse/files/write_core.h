#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/ids.h"
#include "common/status.h"
#include "fuse/files/line_buffer.h"
#include "fuse/files/write_position.h"

namespace appendfs::fuse {

// Where a record must be to count as stored: on two servers, or in the mount's spool on the local
// disk.
enum class DurabilityLevel { kOnServers, kInSpool };

// The circumstances of one write request.
struct WriteMode {
  bool append = false;   // O_APPEND is currently set (fcntl can change it)
  bool durable = false;  // reply only when the record is durable
  bool spooled = false;  // the mount has an active spool
  DurabilityLevel durability = DurabilityLevel::kOnServers;
  // Returns true if the request is known to be all of the program's call. It is called only after a
  // failure. Null means true.
  std::function<bool()> is_whole_call = nullptr;
  // With the option `lines`, the limit on all remainders of the mount. If 0, the record ends with
  // this write.
  uint64_t max_held_bytes = 0;
  uint64_t owner = 0;             // see LineBuffer::Remainder
  std::optional<pid_t> observer;  // see LineBuffer::Remainder
  // The offset is the size of a rotated file, and is known not to come from RWF_APPEND.
  bool targets_rotated_size = false;
};

// The write path of one open file, as a state machine without I/O, threads or a clock. It turns a
// write into a record, the state to save for the next daemon, and the time of the reply, and it
// decides which calls report an error. FileHandle is its driver, and guards it with a mutex.
class WriteCore {
 public:
  using Remainder = LineBuffer::Remainder;

  // Maximum number of zeros that a write past the end can add.
  static constexpr uint64_t kMaxGapBytes = 1ull << 30;

  // What survives the daemon.
  struct Saved {
    WritePosition position;
    Remainder remainder;
    absl::Status hidden_error;
  };
  // `writes_at_offsets` means that the file was opened without O_APPEND.
  WriteCore(InodeId inode, uint64_t max_record_bytes, bool writes_at_offsets, Saved saved);

  // --- writing ---------------------------------------------------------------
  enum class Reply { kNow, kWhenSpooled, kWhenCommitted };
  // `is_likely_stored` is the prediction of EarlyAckPolicy, which matters only without a spool.
  static Reply ChooseReply(const WriteMode& mode, bool is_likely_stored);
  // Returns how many bytes of a write are accepted. The program gets a short count for the rest.
  size_t AcceptedSize(size_t size, const WriteMode& mode) const;

  struct Gap {
    uint64_t begin = 0, end = 0;
  };
  // What the driver does for a write, in the order of the fields.
  struct Plan {
    // With a prerequisite, nothing has changed. The driver meets it and calls Write again.
    enum class Prerequisite { kNone, kQueueRemainder, kQueryEnd };
    Prerequisite prerequisite = Prerequisite::kNone;
    // The previous values of what has changed. They stay valid until the record is queued.
    std::optional<WritePosition> old_position;
    std::optional<Remainder> old_remainder;
    Gap gap;  // zeros to queue
    // The record is the old remainder and these bytes of the write. Without any, there is none.
    std::string_view bytes;
    std::optional<FileOffset> expected;
    bool has_more_lines = false;  // TakeLines has a second record
    Reply reply = Reply::kNow;
  };
  // Plans a write of accepted size, which is not empty. An error changes nothing.
  absl::StatusOr<Plan> Write(uint64_t offset, std::string_view bytes, const WriteMode& mode,
                             Reply reply, const FileEnds& ends);
  // Plans an ftruncate(2). `ends` has the rotated or the queried size, and no remainder is held.
  absl::StatusOr<Gap> SetSize(uint64_t size, const FileEnds& ends);
  // Records the result of lseek(2) with SEEK_END. Returns true if it differs from the last one.
  bool OnEndReported(uint64_t size);

  // Remove and return the whole remainder, or the complete lines at its start.
  std::string TakeRemainder() { return lines_.Replace({}).bytes; }
  std::string TakeLines();

  const WritePosition& position() const { return position_; }
  const Remainder& remainder() const { return lines_.remainder(); }

  // --- errors ----------------------------------------------------------------
  // Handles the failure of a record after its write(2) has returned.
  void OnLost(const absl::Status& why);
  // Undoes a write that reports its own failure. `may_be_stored` means that the record may still
  // reach the file.
  void OnRefused(uint64_t offset, uint64_t size, std::optional<Remainder> old_remainder,
                 bool may_be_stored);
  // Records that a write returns an error. If a short count may hide it, the next call repeats it.
  void OnErrorReply(const absl::Status& why, bool may_be_hidden);
  // Called at the start of each write. Returns true if it is certainly the first part of a call.
  bool BeginWrite() { return std::exchange(is_between_calls_, false); }

  // Return the error that such a call must report.
  absl::Status TakeErrorForWrite() { return std::exchange(for_write_, absl::OkStatus()); }
  absl::Status TakeErrorForSync();
  absl::Status ErrorForClose() const { return for_close_.ok() ? for_write_ : for_close_; }
  const absl::Status& error_for_write() const { return for_write_; }
  bool has_lost_record() const { return !for_close_.ok(); }

 private:
  uint64_t MaxRemainder() const;
  // Returns how many bytes of a write go into a record with the remainder, or nullopt if the
  // remainder needs a record of its own. `lines_end` is the number without the size limit.
  std::optional<size_t> FitRecord(std::string_view bytes, size_t lines_end, bool holds) const;
  absl::Status CheckGap(Gap gap) const;

  const InodeId inode_;
  const uint64_t max_record_bytes_;
  const bool writes_at_offsets_;

  WritePosition position_;
  LineBuffer lines_;
  // Writeback errors. `for_write_` is cleared when the next write reports it, and both are cleared
  // by the next fsync.
  absl::Status for_write_, for_close_;
  bool is_between_calls_ = false;  // the last write has failed, which ends a call
};

}  // namespace appendfs::fuse
