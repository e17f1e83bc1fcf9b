#pragma once

// Which requests end the unfinished line of a handle, with the option `lines`
// (docs/design/rotation.md#whole-lines). A program must find all that it has written, and another
// program must not tear its lines.
namespace appendfs::fuse {

enum class LineOccasion {
  kLook,        // a read or a stat
  kOwnLook,     // the same through a writable descriptor, or a change of the attributes
  kOffsetOpen,  // a writable open without O_APPEND, which needs the true size
  kStreamSync,  // fsync of a descriptor with O_WRONLY and O_APPEND, which is a stream of its own
  kFileSync,    // fsync of another writable descriptor, or a truncation
  kReaderSync,  // fsync of a read-only descriptor, which can only be meant for the other ones
};

struct HeldLine {
  // A writer is unknown outside the mount's PID namespace, after its thread has exited, and after a
  // restart of the daemon.
  enum class Writer { kCaller, kOther, kUnknown };
  Writer writer = Writer::kUnknown;
  bool is_callers_handle = false;  // the caller's process has opened the handle
  bool is_stream = false;          // it was written with O_WRONLY and O_APPEND
  bool is_synced = false;          // see SyncedLines
};

inline bool MustQueue(LineOccasion occasion, const HeldLine& line) {
  const bool is_own = line.writer == HeldLine::Writer::kCaller || line.is_callers_handle;
  if (line.is_synced && is_own && occasion != LineOccasion::kStreamSync) return true;
  switch (occasion) {
    case LineOccasion::kLook: return !line.is_stream && line.writer == HeldLine::Writer::kCaller;
    case LineOccasion::kOwnLook: return !line.is_stream && line.writer != HeldLine::Writer::kOther;
    case LineOccasion::kOffsetOpen: return !line.is_stream || line.is_synced;
    case LineOccasion::kStreamSync: return !line.is_stream && is_own;
    case LineOccasion::kFileSync: return is_own;
    case LineOccasion::kReaderSync: return is_own || line.writer == HeldLine::Writer::kUnknown;
  }
  return false;
}

}  // namespace appendfs::fuse
