#include "master/chunks/digests/retained_chunks.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "master/state/directory_policy.h"
#include "master/state/retention.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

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

}  // namespace appendfs
