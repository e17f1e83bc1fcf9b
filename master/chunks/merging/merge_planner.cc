#include "master/chunks/merging/merge_planner.h"

#include <algorithm>
#include <utility>

#include "common/ids.h"
#include "common/util/backoff.h"

namespace appendfs {
namespace {

constexpr size_t kFilesPerScan = 100;
// The scan of all files pauses for this multiple of the time that a batch took. It runs on the
// thread that allocates chunks, and lasts for minutes after each failover of a large cluster.
constexpr int kScanPauseFactor = 19;
constexpr Duration kMaxMergeBackoff = std::chrono::hours(1);

}  // namespace

void MergePlanner::OnSmallChunk(InodeId inode, uint64_t offset) {
  uint64_t& from = files_.try_emplace(inode, offset).first->second;
  from = std::min(from, offset);
}

std::optional<MergeScan> MergePlanner::TakeScan(Duration now) {
  if (scanning_ || !waiting_.empty() || now < next_scan_) return std::nullopt;
  for (auto& [inode, backoff] : backoffs_)
    if (now >= backoff.until && std::exchange(backoff.look_again, false)) OnSmallChunk(inode);
  MergeScan scan;
  scan.all_from = std::exchange(all_from_, std::nullopt);
  while (!scan.all_from && !files_.empty() && scan.files.size() < kFilesPerScan) {
    const auto file = files_.extract(files_.begin());
    scan.files.push_back(file.key());
    scan.offsets.push_back(file.mapped());
  }
  scanning_ = scan.all_from || !scan.files.empty();
  if (!scanning_) return std::nullopt;
  scan_began_ = now;
  return scan;
}

void MergePlanner::OnRuns(std::vector<MergeRun> runs, std::string next, Duration now) {
  scanning_ = false;
  for (MergeRun& run : runs) {
    const auto backoff = backoffs_.find(run.inode);
    if (backoff != backoffs_.end() && now < backoff->second.until)
      backoff->second.look_again = true;
    else
      waiting_.push_back(std::move(run));
  }
  next_scan_ = now + options_.scan_interval;
  if (next.empty()) return;
  all_from_ = std::move(next);
  next_scan_ = std::min(next_scan_, now + kScanPauseFactor * (now - scan_began_));
}

void MergePlanner::Skip() {
  OnSmallChunk(waiting_.front().inode, waiting_.front().rescan_offset);
  waiting_.pop_front();
}

const MergeRun* MergePlanner::Next(Duration now) const {
  if (waiting_.empty() || merges_.size() >= options_.max_concurrent || now < next_merge_)
    return nullptr;
  return &waiting_.front();
}

const MergePlanner::Merge& MergePlanner::Begin(ChunkHandle handle, std::vector<ServerId> members,
                                               Duration now) {
  Merge& merge = merges_[handle];
  merge.run = std::move(waiting_.front());
  merge.members = std::move(members);
  waiting_.pop_front();
  next_merge_ =
      now +
      std::chrono::duration_cast<Duration>(std::chrono::duration<double>(
          static_cast<double>(merge.run.length) / static_cast<double>(options_.bytes_per_second)));
  return merge;
}

bool MergePlanner::OnAnswer(ChunkHandle handle, std::optional<Built> built) {
  Merge& merge = merges_.at(handle);
  if (built) merge.built.push_back(*built);
  return ++merge.answers == merge.members.size();
}

void MergePlanner::End(ChunkHandle handle) {
  const MergeRun& run = merges_.at(handle).run;
  backoffs_.erase(run.inode);
  OnSmallChunk(run.inode, run.rescan_offset);
  merges_.erase(handle);
}

void MergePlanner::Abandon(ChunkHandle handle, Duration now) {
  const InodeId inode = merges_.at(handle).run.inode;
  merges_.erase(handle);
  // A file that has not been retried for this long no longer exists.
  absl::erase_if(backoffs_, [now](const auto& of) {
    return !of.second.look_again && of.second.until + kMaxMergeBackoff < now;
  });
  Postponement& backoff = backoffs_[inode];
  backoff.length = DoubledBackoff(backoff.length, options_.scan_interval, kMaxMergeBackoff);
  backoff.until = now + backoff.length;
  backoff.look_again = true;
  std::erase_if(waiting_, [inode](const MergeRun& run) { return run.inode == inode; });
}

}  // namespace appendfs
