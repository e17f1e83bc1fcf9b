#pragma once

#include <functional>

#include "master/archive/archive_cluster.h"
#include "master/state/archive_rules.h"
#include "proto/admin.pb.h"

namespace appendfs {

// Visits every chunk with the policy of its file, file by file and in file order, until `visit`
// returns an error or the leadership ends. A file is archived if any of its names is under a rule.
using VisitChunkWithPolicy =
    std::function<absl::Status(const v1::ChunkRecord&, const FileArchivePolicy&)>;
absl::Status ScanChunksWithPolicy(const ArchiveCluster& cluster, const KeyValueReader& tables,
                                  const VisitChunkWithPolicy& visit);

// Returns the bytes of the chunk that are not in the bucket, as far as the master knows its length.
uint64_t UnarchivedLength(const v1::ChunkRecord& record, const FileArchivePolicy& policy);

// Sums the bytes of all chunks by where they are stored.
absl::StatusOr<v1::ArchiveUsage> CountArchiveUsage(ArchiveCluster& cluster, uint64_t now_ns);

}  // namespace appendfs
