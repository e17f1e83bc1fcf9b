#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace appendfs::fuse {

// Implements the mount option `lines` for one open file (docs/design/rotation.md#whole-lines). It
// holds the remainder, the bytes after the last newline, and puts it before the next write. Not
// thread-safe.
class LineBuffer {
 public:
  struct Remainder {
    std::string bytes;
    uint64_t owner = 0;  // the lock owner of the process that wrote last
    // The thread that wrote last (0 if it is not visible), if its process must see these bytes
    // through its descriptor. That applies to all descriptors but those with O_WRONLY | O_APPEND.
    std::optional<pid_t> observer;
  };
  struct Limits {
    uint64_t per_file = 0;
    uint64_t per_mount = 0;  // for all buffers of this process together
  };
  static constexpr uint32_t kMaxRemainderBytes = 256 << 10;

  LineBuffer() = default;
  LineBuffer(const LineBuffer&) = delete;
  ~LineBuffer() { Replace({}); }

  // Returns how many of a write's bytes belong into the next record, after the remainder. If that
  // is 0, there is no record. All of them belong there if the rest would exceed a limit.
  size_t FindRecordEnd(std::string_view bytes, Limits limits) const;

  // Returns the size of the remainders in all buffers. Thread-safe.
  static uint64_t HeldByProcess();

  const Remainder& remainder() const { return remainder_; }
  // Sets the remainder, and returns the previous one.
  Remainder Replace(Remainder remainder);

 private:
  Remainder remainder_;
};

}  // namespace appendfs::fuse
