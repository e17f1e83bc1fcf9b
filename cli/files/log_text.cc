#include "cli/files/log_text.h"

#include <algorithm>

#include "cli/files/log_reader.h"
#include "cli/support/paths.h"
#include "cli/support/read_source.h"
#include "client/follow/log_files.h"
#include "client/search/line_matcher.h"

namespace appendfs::cli {
namespace {

// One read serves the entries of nearby matches.
constexpr uint64_t kMinTextRead = 32 << 10, kMaxTextRead = 1 << 20;
constexpr uint64_t kDecodedPerStep = 16 << 10;  // its text may be a thousand times as long

}  // namespace

absl::Status LogText::Start() {
  if (has_started_) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const Buffer first,
                            file_->Read(FileOffset(0), Decompressor::kMagicBytes));
  decompressor_ = Decompressor::For(first.view());
  begin_ = file_->log_offset();
  has_started_ = true;
  return absl::OkStatus();
}

absl::StatusOr<std::shared_ptr<File>> LogText::FileAt(uint64_t offset) {
  for (const std::shared_ptr<File>& file : {file_, adjacent_}) {
    if (!file || offset < file->log_offset()) continue;
    // Only a rotation, which makes a file final, continues its text in another.
    const std::optional<uint64_t> size = file->final_size();
    if (!size || offset < file->log_offset() + *size) return file;
  }
  APPENDFS_ASSIGN_OR_RETURN(const Resolved named, FollowWithoutSize(client_, path_));
  APPENDFS_ASSIGN_OR_RETURN(const ParentEntry at, ResolveParent(client_, named.path));
  NameCache names(client_, {});
  APPENDFS_ASSIGN_OR_RETURN(
      const std::vector<LogFiles> logs,
      ListLogFiles(names, at.parent, {{.log = file_->log(), .from_offset = offset}}));
  for (const DirectoryEntry& entry : logs.front().files) {
    const FileStatus& status = *entry.status;
    if (offset < status.log_offset || status.inode == file_->inode() ||
        (status.rotated && offset >= status.log_offset + status.size))
      continue;
    APPENDFS_ASSIGN_OR_RETURN(adjacent_,
                              OpenListedFile(client_, Join(at.parent_path, entry.name), status));
    return adjacent_;
  }
  return nullptr;
}

absl::StatusOr<bool> LogText::Extend(uint64_t length) {
  if (decompressor_) {
    APPENDFS_ASSIGN_OR_RETURN(const Buffer bytes,
                              file_->Read(FileOffset(decoded_), kDecodedPerStep));
    decoded_ += bytes.size();
    const size_t before = window_.size();
    // The search reports damage, and has no match after it.
    const absl::Status decoded =
        decompressor_->Decompress(bytes.view(), [this](std::string_view text) {
          window_ += text;
          return absl::OkStatus();
        });
    return window_.size() > before || (decoded.ok() && !bytes.empty());
  }
  const uint64_t end = begin_ + window_.size();
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<File> file, FileAt(end));
  if (!file) return false;
  APPENDFS_ASSIGN_OR_RETURN(const Buffer bytes,
                            file->Read(FileOffset(end - file->log_offset()),
                                       std::clamp(length, kMinTextRead, kMaxTextRead)));
  window_ += bytes.view();
  // The read may have shown that the file has been rotated.
  return !bytes.empty() || (file->final_size() && file == file_);
}

absl::StatusOr<std::string_view> LogText::From(uint64_t offset, uint64_t length) {
  APPENDFS_RETURN_IF_ERROR(Start());
  if (!decompressor_ && (offset < begin_ || offset > begin_ + window_.size() + kMinTextRead)) {
    begin_ = std::max(offset - std::min(offset, kMinTextRead / 4),
                      std::min(offset, file_->log_offset()));
    window_.clear();
  }
  for (bool has_more = true; has_more && begin_ + window_.size() < offset + length;) {
    if (const uint64_t old = std::min<uint64_t>(offset - begin_, window_.size());
        old > (decompressor_ ? 2 * kept_bytes_ : 4 * kMinTextRead)) {
      const uint64_t dropped = old - (decompressor_ ? kept_bytes_ : kMinTextRead);
      window_.erase(0, dropped);
      begin_ += dropped;
    }
    APPENDFS_ASSIGN_OR_RETURN(has_more, Extend(offset + length - begin_ - window_.size()));
  }
  return std::string_view(window_).substr(std::min<uint64_t>(offset - begin_, window_.size()),
                                          length);
}

absl::StatusOr<std::string_view> LogText::Before(uint64_t offset, uint64_t length) {
  APPENDFS_RETURN_IF_ERROR(From(offset, 0).status());
  const uint64_t wanted = offset - std::min(offset, length);
  while (!decompressor_ && begin_ > wanted) {
    APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<File> file, FileAt(begin_ - 1));
    if (!file) break;
    const uint64_t from = std::max(wanted, file->log_offset());
    std::string bytes;
    APPENDFS_RETURN_IF_ERROR(CopyRange({path_, file},
                                       {from - file->log_offset(), begin_ - file->log_offset()},
                                       [&bytes](std::string_view more) {
                                         bytes += more;
                                         return absl::OkStatus();
                                       }));
    window_.insert(0, bytes);
    begin_ = from;
  }
  const uint64_t from = std::max(wanted, begin_);
  return std::string_view(window_).substr(from - begin_, offset - from);
}

absl::StatusOr<std::string_view> LogText::LineAt(uint64_t offset) {
  for (uint64_t length = 1 << 10;; length *= 4) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string_view text, From(offset, length));
    if (text.empty()) return MakeError(v1::INPUT_OUTPUT, "unexpected end of file");
    if (text.size() < length || text.contains('\n')) return FirstLine(text);
  }
}

}  // namespace appendfs::cli
