#include "master/state/summary_reader.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "common/log_chain.h"
#include "common/stamps.h"
#include "master/state/log_index.h"
#include "master/state/lost_names.h"
#include "master/state/reads.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr size_t kMaxSummarizedEntries = 65'536, kMaxSummarizedChunks = 1024;
constexpr size_t kMaxSummaryRows = 2 * kMaxPage;  // a file takes two
constexpr uint64_t kNanosPerSummarySecond = 1'000'000'000;

absl::Status TooManyToSummarize() {
  return MakeError(v1::TOO_LARGE, "the directory has too many entries for a summary");
}

}  // namespace

absl::StatusOr<std::shared_ptr<const FileSummary>> SummaryReader::File(InodeId inode) {
  if (auto cached = cache_.FindFile(inode, index_)) return cached;
  if (++rows_ > kMaxSummaryRows) return MakeError(v1::NOT_READY, "the summary needs more pages");
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetInode(tables_, inode));
  const v1::Attributes& attributes = record.attributes();
  FileSummary file{.read_at = index_,
                   .inode = inode,
                   .log = LogIdOf(attributes),
                   .mode = attributes.mode(),
                   .uid = attributes.uid(),
                   .gid = attributes.gid(),
                   .log_offset = attributes.log_offset(),
                   .size = attributes.sealed_bytes() + record.tail_bytes(),
                   .earlier_second = attributes.log_time_ns() / kNanosPerSummarySecond,
                   .changed_second = std::max(attributes.mtime_ns(), attributes.ctime_ns()) /
                                     kNanosPerSummarySecond,
                   .has_log_id = attributes.log_id() != 0,
                   .rotated = attributes.rotated(),
                   .is_late = attributes.delay_seconds() > kLateSeconds,
                   .may_be_copy = attributes.mtime_set_ns() != 0,
                   .is_siftable = attributes.nlink() == 1,
                   .chunks = {}};
  uint64_t end = 0;
  APPENDFS_RETURN_IF_ERROR(ScanChunksOf(tables_, inode, 0, [&](v1::ChunkRecord& row) {
    const v1::Chunk& chunk = row.chunk();
    const bool is_open = chunk.state() == v1::OPEN, is_sealed = chunk.state() == v1::SEALED;
    if (!is_sealed && chunk.state() != v1::PARKED) file.changed_second = UINT64_MAX;
    file.is_siftable &= chunk.base_offset() == end && chunk.state() != v1::RECOVERING &&
                        file.chunks.size() < kMaxSummarizedChunks;
    end += chunk.length();
    if (is_open)
      file.chunks.push_back(
          {ChunkHandle(chunk.handle()), Epoch(chunk.epoch()), ServerId(chunk.primary_id())});
    else if (chunk.length() > 0)
      file.chunks.push_back({ChunkHandle(chunk.handle()), Epoch(is_sealed ? 0 : chunk.epoch()),
                             ServerId(), chunk.length(), chunk.crc32c()});
    ++rows_;
    return file.is_siftable;
  }));
  file.is_siftable &= end >= attributes.sealed_bytes();
  if (!file.is_siftable) file.chunks = {};
  auto summary = std::make_shared<const FileSummary>(std::move(file));
  cache_.Add(summary);
  return summary;
}

absl::StatusOr<std::shared_ptr<const DirectorySummary>> SummaryReader::Directory(InodeId inode) {
  const int key = request_.with_logs() ? 2 : request_.skips_rotated() ? 1 : 0;
  if (auto cached = cache_.FindDirectory(inode, key, index_);
      cached && cached->since_ns <= request_.since_ns() &&
      cached->from_sequence <= request_.from_sequence())
    return cached;
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(tables_, inode));
  APPENDFS_ASSIGN_OR_RETURN(const bool is_indexed, HasLogIndex(tables_, record));
  DirectorySummary directory{.read_at = index_,
                             .since_ns = request_.since_ns(),
                             .from_sequence = request_.from_sequence(),
                             .attributes = record.attributes(),
                             .others = {},
                             .logs = {}};
  APPENDFS_RETURN_IF_ERROR(AddEntries(inode, is_indexed, directory));
  if (request_.with_logs()) {
    if (is_indexed) APPENDFS_RETURN_IF_ERROR(AddRotatedLogs(inode, directory));
    v1::ListLostNamesRequest list;
    list.set_inode(inode.value());
    list.set_from_sequence(request_.from_sequence());
    APPENDFS_ASSIGN_OR_RETURN(const v1::ListLostNamesResponse lost, ListLostNames(tables_, list));
    for (const auto* const names : {&lost.names(), &lost.components()})
      if (!names->empty())
        directory.lost_end = std::max(directory.lost_end, names->rbegin()->sequence() + 1);
    if (lost.has_more()) directory.lost_end = UINT64_MAX;
  }
  auto summary = std::make_shared<const DirectorySummary>(std::move(directory));
  cache_.Add(key, summary);
  return summary;
}

absl::Status SummaryReader::AddEntries(InodeId inode, bool is_indexed,
                                       DirectorySummary& directory) {
  v1::ReadDirectoryRequest list;
  list.set_inode(inode.value());
  list.set_skips_rotated(request_.with_logs() || request_.skips_rotated());
  if (!(is_indexed && list.skips_rotated()) &&
      directory.attributes.sealed_bytes() > kMaxSummarizedEntries)
    return TooManyToSummarize();
  std::vector<InodeId> files;
  for (bool is_complete = false; !is_complete;) {
    APPENDFS_ASSIGN_OR_RETURN(v1::ReadDirectoryResponse page, ReadDirectoryPage(tables_, list));
    is_complete = page.end();
    if (!is_complete) list.set_after(page.entries().rbegin()->name());
    for (v1::DirectoryEntry& entry : *page.mutable_entries())
      if (entry.type() == v1::REGULAR)
        files.emplace_back(entry.inode());
      else
        directory.others.push_back(std::move(entry));
    if (files.size() + directory.others.size() > kMaxSummarizedEntries) return TooManyToSummarize();
  }
  for (const InodeId one : files) {
    APPENDFS_ASSIGN_OR_RETURN(const auto file, File(one));
    if (!request_.with_logs() || !file->has_log_id)
      directory.logs.push_back({one});
    else
      directory.has_all_logs = is_indexed;
  }
  return absl::OkStatus();
}

absl::Status SummaryReader::AddRotatedLogs(InodeId inode, DirectorySummary& directory) {
  size_t files = 0;
  for (InodeId log;;) {
    APPENDFS_ASSIGN_OR_RETURN(log, NextIndexedLog(tables_, inode, InodeId(log.value() + 1)));
    if (!log) return absl::OkStatus();
    auto& inodes = directory.logs.emplace_back();
    bool is_covered = false;
    const auto add = [&](std::string_view value) -> absl::StatusOr<bool> {
      v1::IndexedFileRecord row;
      if (!row.ParseFromArray(value.data(), static_cast<int>(value.size())))
        return MakeError(v1::INPUT_OUTPUT, "a row of the log index is damaged");
      if (++files > kMaxSummarizedEntries) return TooManyToSummarize();
      APPENDFS_ASSIGN_OR_RETURN(const auto file, File(inodes.emplace_back(row.inode())));
      return !std::exchange(is_covered,
                            file->BeginsBefore(request_.since_ns() / kNanosPerSummarySecond));
    };
    absl::StatusOr<bool> continues = true;
    APPENDFS_RETURN_IF_ERROR(tables_.Scan(Table::kMeta, IndexedLogPrefix(inode, log), "",
                                          [&](std::string_view, std::string_view value) {
                                            return (continues = add(value)).value_or(false);
                                          }));
    APPENDFS_RETURN_IF_ERROR(continues.status());
  }
}

}  // namespace appendfs
