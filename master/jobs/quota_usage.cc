#include "master/jobs/quota_usage.h"

#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "master/chunks/tail_lengths.h"
#include "master/state/paths.h"
#include "master/state/quota_list.h"
#include "master/state/quotas.h"
#include "master/tables/records.h"

namespace appendfs {

absl::StatusOr<v1::ListQuotasResponse> ListQuotasWithGrowth(const MetaLog& log,
                                                            ChunkManager& chunks,
                                                            std::string_view path) {
  std::unique_ptr<KeyValueReader> tables = log.Snapshot();
  APPENDFS_ASSIGN_OR_RETURN(v1::ListQuotasResponse list, ListQuotas(*tables, path));
  if (list.quotas().empty()) return list;
  std::set<std::string> listed;
  for (const v1::QuotaInfo& quota : list.quotas()) listed.insert(quota.path());
  GrowthQuery query;
  for (v1::Chunk& tail : chunks.OpenChunks()) {
    // The chunk table is not a part of the snapshot, so the file may be newer, or gone.
    const auto file = GetInodeOrTrashed(*tables, InodeId(tail.inode()));
    if (!file.ok() || file->tail_handle() != tail.handle() || file->tail_sealed()) continue;
    APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> quotas, QuotasFrom(*tables, file->quota()));
    std::vector<std::string> directories;
    for (const Quota& quota : quotas) {
      if (quota.record.removed() || quota.record.only_rules()) continue;
      APPENDFS_ASSIGN_OR_RETURN(std::string directory,
                                PathOfDirectory(*tables, InodeId(quota.record.directory())));
      if (directory.empty()) directory = "/";
      if (listed.contains(directory)) directories.push_back(std::move(directory));
    }
    if (!directories.empty())
      query.Add(std::move(tail), file->tail_bytes(), std::move(directories));
  }
  tables.reset();  // do not hold the snapshot while waiting for chunkservers
  auto growth = query.Run(TailLengthsFrom(chunks));
  for (v1::QuotaInfo& quota : *list.mutable_quotas()) {
    quota.set_growing_bytes(growth[quota.path()].bytes);
    quota.set_is_lower_bound(growth[quota.path()].is_lower_bound);
  }
  return list;
}

}  // namespace appendfs
