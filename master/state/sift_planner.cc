#include "master/state/sift_planner.h"

#include <algorithm>
#include <vector>

#include "master/state/lost_names.h"
#include "master/state/reads.h"

namespace appendfs {

SiftPlanner::SiftPlanner(const SiftSources& sources, const KeyValueReader& tables, uint64_t index,
                         const v1::PlanSearchRequest& request)
    : sources_(sources),
      tables_(tables),
      request_(request),
      user_{request.summarize().uid(),
            request.summarize().gid(),
            {request.summarize().groups().begin(), request.summarize().groups().end()}},
      since_second_(request.since_ns() / 1'000'000'000),
      reader_(sources.summaries, tables, index, request) {}

bool SiftPlanner::is_full() const {
  constexpr size_t kItemsPerResponse = 65'536;  // about 1 MB
  return items_ >= kItemsPerResponse;
}

absl::Status SiftPlanner::Add(InodeId inode, v1::PlanSearchResponse::Directory& plan) {
  constexpr size_t kMaxChunksOfDirectory = 1 << 20;  // their lists fit into one frame
  APPENDFS_ASSIGN_OR_RETURN(const auto directory, reader_.Directory(inode));
  // The lists get nothing before all files have been read.
  std::vector<std::shared_ptr<const FileSummary>> files;
  std::vector<size_t> ends;
  size_t chunks = 0;
  for (const auto& log : directory->logs) {
    bool is_covered = false;
    for (const InodeId one : log) {
      APPENDFS_ASSIGN_OR_RETURN(files.emplace_back(), reader_.File(one));
      chunks += files.back()->chunks.size();
      if (std::exchange(is_covered, files.back()->BeginsBefore(since_second_))) break;
    }
    ends.push_back(files.size());
  }
  if (chunks > kMaxChunksOfDirectory) return MakeError(v1::TOO_LARGE, "too many chunks to sift");
  items_ += files.size() + chunks;

  v1::PlanSearchResponse::Summary& summary = *plan.mutable_summary();
  bool is_regular = directory->has_all_logs && directory->lost_end <= request_.from_sequence();
  for (size_t begin = 0; const size_t end : ends) {
    is_regular &= AddLog(Files(files).subspan(begin, end - begin), summary);
    begin = end;
  }
  if (!request_.summarize().prunes() || !is_regular || directory->others.size() > kMaxPage)
    return absl::OkStatus();
  return Prune(*directory, plan);
}

bool SiftPlanner::AddLog(Files files, v1::PlanSearchResponse::Summary& summary) {
  const FileSummary& newest = *files.front();
  const bool with_logs = request_.with_logs();
  if (with_logs && newest.rotated) return newest.changed_second < since_second_;
  const int files_before = summary.files_size();
  bool has_gap = false, is_covered = false, is_newer_in_range = false;
  const FileSummary* newer = nullptr;
  for (const auto& file : files) {
    if (is_covered && !is_newer_in_range) break;
    has_gap |= newer != nullptr && file->log_offset + file->size != newer->log_offset;
    const bool is_in_range = !is_covered && file->changed_second >= since_second_;
    summary.add_files(file->inode.value());
    if (!AddChunks(*file, is_in_range, /*may_continue=*/is_newer_in_range))
      summary.add_unsifted(file->inode.value());
    is_covered |= file->BeginsBefore(since_second_);
    is_newer_in_range = is_in_range;
    newer = file.get();
  }
  summary.add_entries(newest.inode.value());
  summary.add_log_ids(newest.log.value());
  summary.add_file_counts(static_cast<uint32_t>(summary.files_size() - files_before));
  // Without a time range, a log begins with its oldest file.
  return !has_gap && (is_covered || newer->log_offset == 0 || !request_.summarize().has_times());
}

bool SiftPlanner::AddChunks(const FileSummary& file, bool is_in_range, bool may_continue) {
  const v1::PlanSearchRequest::Summarize& options = request_.summarize();
  if (!file.is_siftable || !MayAccess(user_, file, kMayRead) ||
      (is_in_range && file.is_late && options.has_end()))
    return false;
  std::span<const FileSummary::Chunk> chunks(file.chunks);
  if (!is_in_range) {
    // An open chunk may be empty, and the last byte then is in the one before it.
    const size_t last = !may_continue || chunks.empty() ? 0 : chunks.back().primary ? 2 : 1;
    chunks = chunks.last(std::min(last, chunks.size()));
  }
  for (const FileSummary::Chunk& chunk : chunks) {
    const ServerId server =
        chunk.length == 0 ? chunk.primary : sources_.choose_replica(chunk.handle);
    if (!server) return false;
    const bool has_times = options.has_times() && chunk.epoch && !file.may_be_copy;
    auto& [listed, list] = lists_[{server, chunk.length == 0}];
    listed.add_handles(chunk.handle.value());
    listed.add_kinds(!is_in_range ? v1::SiftedChunks::LAST_BYTE
                     : has_times  ? v1::SiftedChunks::TEXT_IN_RANGE
                                  : v1::SiftedChunks::TEXT);
    listed.add_epochs(chunk.epoch.value());
    listed.add_lengths(chunk.length);
    listed.add_checksums(chunk.crc32c);
    list.add_files(file.inode.value());
  }
  return true;
}

absl::Status SiftPlanner::Prune(const DirectorySummary& directory,
                                v1::PlanSearchResponse::Directory& plan) {
  v1::ReadDirectoryResponse listing;
  listing.set_parent(directory.attributes.parent());
  listing.set_end(true);
  for (const v1::DirectoryEntry& other : directory.others) {
    v1::DirectoryEntry& entry = *listing.add_entries() = other;
    APPENDFS_ASSIGN_OR_RETURN(*entry.mutable_entry(), GetEntry(tables_, InodeId(other.inode())));
  }
  if (request_.with_logs() && !no_lost_names_) {  // no directory has the inode 0
    APPENDFS_ASSIGN_OR_RETURN(no_lost_names_, ListLostNames(tables_, {}));
  }
  if (no_lost_names_) *plan.mutable_lost() = *no_lost_names_;
  *plan.mutable_attributes() = directory.attributes;
  *plan.mutable_listing() = std::move(listing);
  plan.set_is_pruned(true);
  return absl::OkStatus();
}

void SiftPlanner::AddLists(v1::PlanSearchResponse& response) {
  for (auto& [key, one] : lists_) {
    one.list.set_address(sources_.address_of(key.first));
    one.list.set_chunks(one.chunks.SerializeAsString());
    *response.add_sift_lists() = std::move(one.list);
  }
}

}  // namespace appendfs
