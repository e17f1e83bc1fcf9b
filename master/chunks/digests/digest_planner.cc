#include "master/chunks/digests/digest_planner.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "master/state/directory_policy.h"
#include "master/state/retention.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// The cost of a seek, as the number of bytes that could be read in the same time.
constexpr uint64_t kBytesPerChunk = 256 << 10;
// Bounds the retry queue while servers are down. The next full scan finds the other chunks.
constexpr size_t kMaxRetries = 1000;
constexpr size_t kRetainedScanBatchSize = 1000;

// Determines which files are retained. Caches the result per quota, since most files share one.
class RetainedFiles {
 public:
  explicit RetainedFiles(const KeyValueReader& tables) : tables_(tables) {}

  absl::StatusOr<bool> Has(InodeId inode) {
    if (inode == last_) return last_is_retained_;
    last_ = inode;
    last_is_retained_ = false;
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::InodeRecord> file, FindInode(tables_, inode));
    if (!file || file->quota() == 0) return false;
    const auto [retains, is_new] = retains_.try_emplace(file->quota(), false);
    if (is_new) {
      APPENDFS_ASSIGN_OR_RETURN(const Retention retention, RetentionFrom(tables_, file->quota()));
      retains->second = retention.keep_seconds != 0;
    }
    return last_is_retained_ = retains->second;
  }

 private:
  const KeyValueReader& tables_;
  absl::flat_hash_map<uint64_t, bool> retains_;  // whether each quota has retention
  InodeId last_;
  bool last_is_retained_ = false;
};

absl::Status Add(RetainedFiles& files, std::vector<v1::ChunkRecord> chunks,
                 RetainedChunks& retained) {
  for (v1::ChunkRecord& chunk : chunks) {
    const bool sealed = chunk.chunk().state() == v1::SEALED;
    if (!sealed && chunk.chunk().state() != v1::PARKED) continue;
    APPENDFS_ASSIGN_OR_RETURN(const bool is_retained, files.Has(InodeId(chunk.chunk().inode())));
    if (!is_retained) continue;
    chunk.clear_memory();
    (sealed ? retained.sealed : retained.parked).push_back(std::move(chunk));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<RetainedChunks> FindRetainedChunks(const KeyValueReader& tables,
                                                  std::string_view from) {
  RetainedChunks retained;
  std::vector<v1::ChunkRecord> seen;
  bool parsed = true;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kChunks, "", from, [&](std::string_view key, std::string_view value) {
        if (seen.size() >= kRetainedScanBatchSize) {
          retained.next = key;
          return false;
        }
        parsed = seen.emplace_back().ParseFromArray(value.data(), static_cast<int>(value.size()));
        return parsed;
      }));
  if (!parsed) return MakeError(v1::INPUT_OUTPUT, "a chunk in the metadata tables is damaged");
  RetainedFiles files(tables);
  APPENDFS_RETURN_IF_ERROR(Add(files, std::move(seen), retained));
  return retained;
}

absl::StatusOr<RetainedChunks> FindRetainedChunks(const KeyValueReader& tables,
                                                  const std::vector<InodeId>& files) {
  RetainedChunks retained;
  RetainedFiles retained_files(tables);
  for (InodeId inode : files) {
    APPENDFS_ASSIGN_OR_RETURN(const bool is_retained, retained_files.Has(inode));
    if (!is_retained) continue;
    // New chunks are at the end. The next scan of all files finds any earlier one that a merge
    // made.
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInode(tables, inode));
    const uint32_t first =
        file.chunk_count() - std::min<uint32_t>(file.chunk_count(), kRetainedScanBatchSize);
    std::vector<v1::ChunkRecord> seen;
    APPENDFS_RETURN_IF_ERROR(ScanChunksOf(tables, inode, first, [&](v1::ChunkRecord& record) {
      seen.push_back(std::move(record));
      return true;
    }));
    APPENDFS_RETURN_IF_ERROR(Add(retained_files, std::move(seen), retained));
  }
  return retained;
}

absl::StatusOr<std::string> RetentionFingerprint(const KeyValueReader& tables) {
  std::string fingerprint;
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t time, RetentionTime(tables));
  if (time == 0) return fingerprint;
  APPENDFS_RETURN_IF_ERROR(ForEachPolicy(tables, [&](uint64_t quota, const v1::QuotaRecord& rules) {
    if (rules.keep_seconds() != 0) fingerprint += layout::QuotaKey(quota);
  }));
  if (fingerprint.empty()) return fingerprint;
  // A quota walk is in progress, so more files may yet come under a directory's retention.
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kQuotaWalks, "", "", [&fingerprint](std::string_view, std::string_view) {
        fingerprint += "...";
        return false;
      }));
  return fingerprint;
}

void DigestPlanner::OnRetentionChanged(std::string fingerprint, Duration now) {
  if (fingerprint == retention_fingerprint_) return;
  retention_fingerprint_ = std::move(fingerprint);
  unhashed_.from = "";
  unhashed_.next_start = now + options_.full_scan_interval;
  bytes_seen_ = 0;
  if (!retention_fingerprint_.empty()) return;
  files_.clear();
  due_.clear();
  unhashed_.found.clear();
  verifying_.found.clear();
  retries_.clear();
}

void DigestPlanner::OnSealed(InodeId file, Duration now) {
  if (retention_fingerprint_.empty()) return;
  if (files_.empty()) next_scan_ = now + options_.scan_delay;
  files_.insert(file);
}

bool DigestPlanner::MayScan(Pass& pass, Duration now) {
  if (!pass.found.empty()) return false;
  if (!pass.from && now >= pass.next_start) pass.from = "";
  return pass.from.has_value();
}

std::optional<DigestPlanner::Scan> DigestPlanner::TakeScan(Duration now) {
  if (retention_fingerprint_.empty() || scanning_) return std::nullopt;
  Scan scan{Scan::Kind::kFiles, "", {}};
  if (!files_.empty() && now >= next_scan_) {
    scan.files.assign(files_.begin(), files_.end());
    files_.clear();
  } else if (MayScan(unhashed_, now)) {
    if (unhashed_.from->empty()) unhashed_.next_start = now + options_.full_scan_interval;
    scan.kind = Scan::Kind::kUnhashed;
    scan.from = *unhashed_.from;
  } else if (MayScan(verifying_, now)) {
    if (verifying_.from->empty()) verifying_.next_start = now + options_.verify_period;
    scan.kind = Scan::Kind::kVerify;
    scan.from = *verifying_.from;
  } else {
    return std::nullopt;
  }
  scanning_ = true;
  return scan;
}

void DigestPlanner::OnScanned(const Scan& scan, RetainedChunks found, Duration now) {
  scanning_ = false;
  if (retention_fingerprint_.empty()) return;
  const bool verifying = scan.kind == Scan::Kind::kVerify;
  Pass& pass = verifying ? verifying_ : unhashed_;
  for (v1::ChunkRecord& chunk : found.sealed) {
    if (scan.kind == Scan::Kind::kUnhashed) bytes_seen_ += chunk.chunk().length();
    if (verifying == chunk.sha256().empty()) continue;
    // Each scan of a growing file finds the queued chunks again; skip those.
    if (verifying || due_.insert(chunk.chunk().handle()).second)
      pass.found.push_back(std::move(chunk));
  }
  // If `pass.from` differs, the set of retained files changed during the scan and the pass has
  // restarted.
  if (scan.kind == Scan::Kind::kFiles || pass.from != scan.from) return;
  pass.from.reset();
  if (!found.next.empty()) {
    pass.from = std::move(found.next);
  } else if (!verifying) {
    retained_bytes_ = std::exchange(bytes_seen_, 0);
    pass.next_start = std::max(pass.next_start, now);
  }
}

std::optional<v1::ChunkRecord> DigestPlanner::NextOf(Pass& pass, uint64_t bytes_per_second,
                                                     Duration now) {
  if (pass.found.empty() || now < pass.next) return std::nullopt;
  v1::ChunkRecord chunk = std::move(pass.found.front());
  pass.found.pop_front();
  const double seconds = static_cast<double>(chunk.chunk().length() + kBytesPerChunk) /
                         static_cast<double>(bytes_per_second);
  pass.next = std::max(pass.next, now - std::chrono::seconds(1)) +
              std::chrono::duration_cast<Duration>(std::chrono::duration<double>(seconds));
  return chunk;
}

std::optional<v1::ChunkRecord> DigestPlanner::Next(Duration now) {
  if (running_ >= options_.max_concurrent) return std::nullopt;
  while (!retries_.empty() && retries_.begin()->first <= now) {
    unhashed_.found.push_front(std::move(retries_.begin()->second));
    retries_.erase(retries_.begin());
  }
  std::optional<v1::ChunkRecord> chunk = NextOf(unhashed_, options_.bytes_per_second, now);
  if (!chunk) {
    const auto seconds =
        std::chrono::duration_cast<std::chrono::seconds>(options_.verify_period).count();
    const uint64_t rate = retained_bytes_ / static_cast<uint64_t>(std::max<int64_t>(seconds, 1));
    chunk = NextOf(verifying_, std::max(rate, options_.min_verify_rate), now);
  }
  if (chunk) ++running_;
  return chunk;
}

void DigestPlanner::OnRead(v1::ChunkRecord chunk, bool again, Duration now) {
  --running_;
  if (again && !retention_fingerprint_.empty() && retries_.size() < kMaxRetries)
    retries_.emplace(now + options_.retry, std::move(chunk));
  else
    due_.erase(chunk.chunk().handle());
}

}  // namespace appendfs
