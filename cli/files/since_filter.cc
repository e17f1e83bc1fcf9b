#include "cli/files/since_filter.h"

namespace appendfs::cli {

absl::StatusOr<uint64_t> SinceFilter::FindBegin(File& file) const {
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, file.Stat());
  APPENDFS_ASSIGN_OR_RETURN(const LinesSince lines,
                            FindLinesSince(file, status.size, status, since_ns_));
  return lines.begin;
}

bool SinceFilter::Trim(FollowedRecord& record) {
  if (since_ns_ == 0 || !record.file) return true;
  const InodeId inode = record.file->inode();
  const uint64_t offset = record.offset.bytes();
  if (offset == 0) begins_[inode] = FindBegin(*record.file).value_or(0);
  const auto found = begins_.find(inode);
  if (found == begins_.end()) return true;
  const uint64_t begin = found->second, end = offset + record.range_bytes + record.bytes.size();
  if (end >= begin) begins_.erase(found);
  if (end <= begin) return false;
  if (record.range_bytes != 0 && offset < begin) {
    record.offset = FileOffset(begin);
    record.range_bytes = end - begin;
  }
  return true;
}

}  // namespace appendfs::cli
