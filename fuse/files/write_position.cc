#include "fuse/files/write_position.h"

#include <algorithm>
#include <utility>

namespace appendfs::fuse {
namespace {

constexpr uint64_t kHasNextFlag = 1, kWroteAllFlag = 2, kExactFlag = 4, kSoughtFlag = 8;
// Always set, because release 0.6.0 takes a position without it for stale.
constexpr uint64_t kCurrentFlag = 16;

}  // namespace

WritePosition::WriteKind WritePosition::Classify(uint64_t offset, const FileEnds& ends) const {
  const bool is_exact = exactly_ && !ends.is_through_log;
  const WriteKind here = is_exact ? WriteKind::kAppendAt : WriteKind::kAppend;
  if (next_ == offset) return here;
  if (is_exact && next_) {
    if (offset < *next_) return WriteKind::kRefused;
    if (wrote_all_) return WriteKind::kGap;
  }
  if (!is_exact && IsReportedEnd(offset, ends)) return WriteKind::kAppend;
  // After a lost record, a program cannot learn the exact end of a rotated log.
  if (ends.rotated == offset && has_sought_) return WriteKind::kAppend;
  if (ends.is_through_log) return WriteKind::kRefused;

  const std::optional<uint64_t> size = ends.rotated ? ends.rotated : ends.queried;
  if (offset < next_) return WriteKind::kRefused;
  if (!size) return WriteKind::kQueryEnd;
  const uint64_t end = EndOfOwnData(*size);
  if (offset == end) return here;
  return offset > end && MayFillFrom(end) ? WriteKind::kGap : WriteKind::kRefused;
}

bool WritePosition::IsReportedEnd(uint64_t offset, const FileEnds& ends) const {
  if (ends.rotated == offset) return true;
  // The handle's own seek has returned this offset, which after a rotation is before its last
  // write.
  if (offset < next_ && has_sought_ && offset == reported_end_) return true;
  // A program that writes at offset 0 has probably not sought to the end, so check the true size.
  if (offset == 0) return false;
  if (ends.rotated && (offset == ends.current || offset == ends.last_write)) return true;
  // Any program's stat(2) can lower the kernel's size, so even a write there is an overwrite.
  if (offset < next_) return false;
  if (offset == ends.largest || offset == ends.current || offset == reported_end_) return true;
  // A concurrent stat(2) may have raised the kernel's size before lseek(2) returned it.
  return has_sought_ && reported_end_ < offset && offset < ends.rotated.value_or(ends.largest);
}

uint64_t WritePosition::EndOfOwnData(uint64_t size) const {
  return wrote_all_ ? std::max(size, next_.value_or(0)) : size;
}

bool WritePosition::MayFillFrom(uint64_t end) const {
  if (exactly_ && !next_) return false;
  return end == 0 || (wrote_all_ && next_ == end);
}

bool WritePosition::SetReportedEnd(uint64_t size) {
  return std::exchange(reported_end_, size) != size;
}

void WritePosition::Advance(uint64_t offset, uint64_t size) {
  if (offset < next_) wrote_all_ = false;  // the program's offsets are no longer those of the log
  next_ = offset + size;
  has_sought_ = false;
}

void WritePosition::OnQueued(WriteKind kind, uint64_t offset, uint64_t size) {
  exactly_ = kind != WriteKind::kAppend;
  // A first write at offset 0, or after a gap, is accepted only if the file has no data from other
  // writers.
  if (offset == 0 || kind == WriteKind::kGap) wrote_all_ = true;
  Advance(offset, size);
}

void WritePosition::OnAppended(uint64_t offset, uint64_t size) {
  Advance(offset, size);
  if (exactly_) next_.reset();
}

void WritePosition::OnRefused(uint64_t offset, uint64_t size) {
  // A replayed request can be refused a second time.
  if ((next_ == offset + size || next_ == offset) && !exactly_) {
    next_ = offset;
  } else {
    next_.reset();
  }
}

void WritePosition::OnLost() {
  next_.reset();
  exactly_ = true;
}

WritePosition::Encoded WritePosition::Encode() const {
  return {(next_ ? kHasNextFlag : 0) | (wrote_all_ ? kWroteAllFlag : 0) |
              (exactly_ ? kExactFlag : 0) | (has_sought_ ? kSoughtFlag : 0) | kCurrentFlag,
          next_.value_or(0)};
}

WritePosition WritePosition::Decode(Encoded encoded) {
  WritePosition position(/*from_empty=*/false);
  if ((encoded.flags & kHasNextFlag) != 0) position.next_ = encoded.next;
  position.wrote_all_ = (encoded.flags & kWroteAllFlag) != 0;
  position.exactly_ = (encoded.flags & kExactFlag) != 0;
  position.has_sought_ = (encoded.flags & kSoughtFlag) != 0;
  return position;
}

}  // namespace appendfs::fuse
