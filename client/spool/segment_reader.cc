#include "client/spool/segment_reader.h"

#include <algorithm>

namespace appendfs {

using spool_format::kRecordHeaderBytes;

namespace {

constexpr uint64_t kSegmentReadBytes = 1 << 20;  // bytes per read when searching for a record

}  // namespace

std::string_view SegmentReader::Read(uint64_t offset, uint64_t length) {
  constexpr uint64_t kPartBytes = 4096;  // the most data lost to one bad sector
  length = offset < size_ ? std::min(length, size_ - offset) : 0;
  bytes_.assign(length, '\0');
  if (file_.Read(offset, bytes_.data(), length).ok()) return bytes_;
  for (uint64_t at = 0; at < length;) {
    const uint64_t part = std::min(kPartBytes - (offset + at) % kPartBytes, length - at);
    const absl::Status status = file_.Read(offset + at, bytes_.data() + at, part).status();
    if (!status.ok() && failure_.ok()) {
      failure_ = status;
      failed_at_ = offset + at;
      failed_bytes_ = part;
    }
    at += part;
  }
  return bytes_;
}

bool SegmentReader::FailsAgain() const {
  std::string bytes(failed_bytes_, '\0');
  return !file_.Read(failed_at_, bytes.data(), bytes.size()).ok();
}

std::optional<spool_format::Record> SegmentReader::Decode(std::string_view header,
                                                          uint64_t offset) const {
  auto record = spool_format::Decode(header);
  if (record && offset + kRecordHeaderBytes + record->bytes > size_) record.reset();
  return record;
}

std::optional<spool_format::Record> SegmentReader::ReadRecord(uint64_t offset) {
  const auto record = Decode(Read(offset, kRecordHeaderBytes), offset);
  if (record && spool_format::BeginsWrite(*record) && !segment_tag_)
    segment_tag_ = record->sequence;
  return record;
}

bool SegmentReader::IsWrite(std::string_view header, uint64_t offset) const {
  const auto record = Decode(header, offset);
  return record && spool_format::BeginsWrite(*record) && record->sequence == segment_tag_;
}

uint64_t SegmentReader::FindNext(uint64_t from) {
  while (from + kRecordHeaderBytes <= size_) {
    const std::string_view piece = Read(from, kSegmentReadBytes);
    const size_t offsets = piece.size() - kRecordHeaderBytes + 1;
    for (size_t i = 0; i < offsets; ++i) {
      const std::string_view header = piece.substr(i, kRecordHeaderBytes);
      if (segment_tag_ ? IsWrite(header, from + i) : Decode(header, from + i).has_value())
        return from + i;
    }
    from += offsets;
  }
  return size_;
}

uint64_t SegmentReader::FindLastWrite(uint64_t from) {
  uint64_t last = 0;
  if (!segment_tag_) return last;
  for (uint64_t end = size_; end > from && last == 0;) {
    const uint64_t begin = end - std::min(end - from, kSegmentReadBytes);
    // Include headers that begin in this range and end after it.
    const std::string_view piece = Read(begin, end - begin + kRecordHeaderBytes - 1);
    for (size_t i = 0; i + kRecordHeaderBytes <= piece.size(); ++i)
      if (IsWrite(piece.substr(i, kRecordHeaderBytes), begin + i)) last = begin + i;
    end = begin;
  }
  return last;
}

}  // namespace appendfs
