#include "client/follow/followed_file.h"

#include <utility>

#include "client/follow/follow_cursor.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

// A longer unfinished record stays buffered, so that it is not read again whenever it grows.
constexpr uint64_t kMaxRereadBytes = 64 << 10;

}  // namespace

void FollowedFile::Update(const FileStatus& status) {
  if (is_final()) return;
  GrowTo(std::exchange(status_, status).size);
}

void FollowedFile::Seek(uint64_t offset) {
  offset_ = scanned_ = offset;
  reader_.reset();
  recent_.clear();
  kept_.clear();
}

absl::Status FollowedFile::Open() {
  if (file_) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(file_, context_.names.client().OpenToRead(status_.inode));
  return absl::OkStatus();
}

absl::Status FollowedFile::Close() {
  if (file_ && scanned_ > offset_ && scanned_ - offset_ < kMaxRereadBytes) {
    APPENDFS_ASSIGN_OR_RETURN(kept_, ReadBetween(offset_, scanned_));
  }
  reader_.reset();
  file_.reset();
  return absl::OkStatus();
}

absl::StatusOr<std::string> FollowedFile::ReadBetween(uint64_t begin, uint64_t end) {
  std::string bytes;
  while (begin + bytes.size() < end) {
    APPENDFS_RETURN_IF_ERROR(Open());
    const uint64_t at = begin + bytes.size();
    APPENDFS_ASSIGN_OR_RETURN(const Buffer part, file_->Read(FileOffset(at), end - at));
    if (part.empty()) break;
    bytes.append(part.view());
  }
  return bytes;
}

void FollowedFile::Consume(const std::string& bytes) {
  constexpr size_t kChecked = FollowCursor::kCheckedBytes;
  offset_ += bytes.size();
  recent_.append(bytes, bytes.size() - std::min(bytes.size(), kChecked));
  recent_.erase(0, recent_.size() - std::min(recent_.size(), kChecked));
  kept_.clear();
}

absl::StatusOr<std::string> FollowedFile::ReadRecord() {
  const FollowOptions& options = context_.options;
  if (!reader_)
    reader_.emplace(file_, RecordReader::Options{.start = FileOffset(offset_),
                                                 .delimiter = options.delimiter,
                                                 .max_record_bytes = options.max_record_bytes});
  auto record = reader_->Next(std::chrono::milliseconds(0));
  if (record.ok()) return *record ? std::move((*record)->bytes) : std::string();
  if (!HasReason(record.status(), v1::TOO_LARGE)) return record.status();
  reader_.reset();
  return ReadBetween(offset_, offset_ + options.max_record_bytes);
}

absl::StatusOr<std::optional<FollowedRecord>> FollowedFile::Read(const std::string& path,
                                                                 uint64_t limit,
                                                                 bool allows_range) {
  const FollowOptions& options = context_.options;
  const uint64_t start = offset_;
  if (std::max(start, scanned_) < limit) {
    APPENDFS_RETURN_IF_ERROR(Open());
    if (!is_accepted_) {
      APPENDFS_ASSIGN_OR_RETURN(is_accepted_,
                                options.accepts ? options.accepts(path, *file_, limit) : true);
    }
    if (!*is_accepted_) {
      Seek(limit);
    } else if (allows_range && options.range_bytes != 0 && limit - start > options.range_bytes) {
      APPENDFS_ASSIGN_OR_RETURN(const uint64_t end, FindLineStart(*file_, limit));
      if (end > start) {
        Seek(end);
        return FollowedRecord{path, file_, FileOffset(start), "", end - start};
      }
    } else {
      APPENDFS_ASSIGN_OR_RETURN(std::string bytes, ReadRecord());
      Consume(bytes);
      if (!bytes.empty()) return FollowedRecord{path, file_, FileOffset(start), std::move(bytes)};
    }
    scanned_ = limit;
  }
  if (limit < offset_ + kMaxRereadBytes) reader_.reset();
  return std::nullopt;
}

absl::StatusOr<std::string> FollowedFile::TakeRest() {
  APPENDFS_ASSIGN_OR_RETURN(std::string rest, ReadBetween(offset_, scanned_));
  reader_.reset();
  Consume(rest);
  return rest;
}

std::string FollowedFile::TakeKept() {
  std::string kept = std::exchange(kept_, {});
  Consume(kept);
  return kept;
}

absl::StatusOr<uint32_t> FollowedFile::Checksum() {
  const uint64_t bytes = std::min<uint64_t>(offset_, FollowCursor::kCheckedBytes);
  if (recent_.size() != bytes) {
    APPENDFS_ASSIGN_OR_RETURN(recent_, ReadBetween(offset_ - bytes, offset_));
  }
  return Crc32c(recent_);
}

}  // namespace appendfs
