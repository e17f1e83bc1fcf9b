#pragma once

#include <functional>

#include "master/archive/archive_cluster.h"
#include "master/state/archive_rules.h"
#include "proto/admin.pb.h"

namespace appendfs {

enum class ScanFor { kUploads, kTiers, kTiersAndLocks };

// Visits at least the chunks that need such work, with the policy of their file. Goes file by file
// and in file order, until `visit` returns an error or the leadership ends.
using VisitChunkWithPolicy =
    std::function<absl::Status(const v1::ChunkRecord&, const FileArchivePolicy&)>;
absl::Status ScanChunksWithPolicy(const ArchiveJobContext& context, const KeyValueReader& tables,
                                  ScanFor work, const VisitChunkWithPolicy& visit);

// Returns the bytes of the chunk that are not in the bucket, as far as the master knows its length.
uint64_t UnarchivedLength(const v1::ChunkRecord& record, const FileArchivePolicy& policy);

// Sums the bytes of all chunks by where they are stored. It also updates the cluster's
// SettledFiles, which this and the other scans skip.
absl::StatusOr<v1::ArchiveUsage> CountArchiveUsage(ArchiveCluster& cluster, uint64_t now_ns);

}  // namespace appendfs
