#include "master/state/search_summaries.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "common/planted.h"
#include "master/tables/layout.h"

namespace appendfs {
namespace {

constexpr size_t kMaxSummaryBytes = 128 << 20;  // about half a million files
constexpr size_t kSummaryOverheadBytes = 64;    // of the map and the allocator

size_t BytesOfSummary(const std::shared_ptr<const FileSummary>& file) {
  return !file ? 0
               : kSummaryOverheadBytes + sizeof *file +
                     (file->chunks.capacity() - 1) * sizeof(FileSummary::Chunk);
}

size_t BytesOfSummary(const std::shared_ptr<const DirectorySummary>& directory) {
  if (!directory) return 0;
  size_t bytes = kSummaryOverheadBytes + sizeof *directory;
  for (const v1::DirectoryEntry& entry : directory->others) bytes += entry.SpaceUsedLong();
  for (const auto& log : directory->logs) bytes += sizeof log + log.size() * sizeof(InodeId);
  return bytes;
}

}  // namespace

void SearchSummaries::BeforeCommit(const Overlay& changes, uint64_t index) {
  changes.ForEach([&](Table table, std::string_view key, const std::optional<std::string>&) {
    if (table == Table::kMeta && key.starts_with(layout::kLostNamePrefix))
      key.remove_prefix(layout::kLostNamePrefix.size());
    else if (table == Table::kMeta && key.starts_with(layout::kLogIndexPrefix))
      key.remove_prefix(layout::kLogIndexPrefix.size());
    else if (table != Table::kInodes && table != Table::kDentries && table != Table::kChunks)
      return;
    marks_[layout::DecodeNumber(key.substr(0, sizeof(uint64_t))).value_or(0) % kMarks] = index;
  });
}

bool SearchSummaries::IsValid(InodeId inode, uint64_t read_at, uint64_t index) const {
  return marks_[inode.value() % kMarks] <= std::min(read_at, index) || PLANTED(kStaleSummary);
}

std::shared_ptr<const FileSummary> SearchSummaries::FindFile(InodeId inode, uint64_t index) const {
  absl::MutexLock lock(&mutex_);
  const auto found = files_.find(inode);
  return found != files_.end() && IsValid(inode, found->second->read_at, index) ? found->second
                                                                                : nullptr;
}

std::shared_ptr<const DirectorySummary> SearchSummaries::FindDirectory(InodeId inode, int key,
                                                                       uint64_t index) const {
  absl::MutexLock lock(&mutex_);
  const auto found = directories_.find(std::pair(inode, key));
  return found != directories_.end() && IsValid(inode, found->second->read_at, index)
             ? found->second
             : nullptr;
}

void SearchSummaries::Charge(size_t bytes) {
  if (bytes_ + bytes > kMaxSummaryBytes) {
    files_ = {};
    directories_ = {};
    bytes_ = 0;
  }
  bytes_ += bytes;
}

void SearchSummaries::Add(std::shared_ptr<const FileSummary> file) {
  absl::MutexLock lock(&mutex_);
  Charge(BytesOfSummary(file));
  files_[file->inode].swap(file);
  bytes_ -= BytesOfSummary(file);
}

void SearchSummaries::Add(int key, std::shared_ptr<const DirectorySummary> directory) {
  absl::MutexLock lock(&mutex_);
  Charge(BytesOfSummary(directory));
  directories_[std::pair(InodeId(directory->attributes.inode()), key)].swap(directory);
  bytes_ -= BytesOfSummary(directory);
}

}  // namespace appendfs
