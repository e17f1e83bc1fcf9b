#pragma once

#include <cstdint>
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
  };
  struct Limits {
    uint64_t per_file = 0;
    uint64_t per_mount = 0;  // for all buffers of this process together
  };
  // The largest write and remainder, which together fit into a record of the default size.
  static constexpr uint32_t kMaxWriteBytes = 512 << 10, kMaxRemainderBytes = 256 << 10;

  LineBuffer() = default;
  LineBuffer(const LineBuffer&) = delete;
  ~LineBuffer() { Replace({}); }

  // Returns how many of a write's bytes belong into the next record, after the remainder. If that
  // is 0, there is no record. All of them belong there if the rest would exceed a limit.
  size_t FindRecordEnd(std::string_view bytes, Limits limits) const;

  const Remainder& remainder() const { return remainder_; }
  // Sets the remainder, and returns the previous one.
  Remainder Replace(Remainder remainder);

 private:
  Remainder remainder_;
};

}  // namespace appendfs::fuse
