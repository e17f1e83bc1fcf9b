#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/s3/bucket.h"
#include "common/status.h"
#include "master/state/archive_rules.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Keeps two clusters with the same UUID, such as a restored one and the original, from writing to
// one prefix (docs/design/archive.md). Each logs its owner marks before it writes them to the
// bucket, so a mark that is not in the tables comes from another cluster. Not thread-safe.
//
// Errors: those of the bucket and the log; WRONG_CLUSTER if the prefix is contested; READ_ONLY if
// the tables were restored for a drill.
class PrefixOwner {
 public:
  struct Log {
    std::function<std::unique_ptr<KeyValueReader>()> snapshot;
    // Returns once the record is durable and visible in snapshots.
    std::function<absl::Status(const v1::ArchiveRecord&)> commit;
  };
  // `bucket` must outlive this object.
  PrefixOwner(Bucket& bucket, std::string cluster, Log log);

  // Returns the marks in the bucket if all are this cluster's. Call it after choosing what to write
  // or delete, and before doing so.
  absl::StatusOr<std::vector<std::string>> Verify();
  // Replaces the marks in the bucket with a new one, which no earlier copy of the cluster knows.
  // With `take_over`, the marks of other clusters are replaced too. This starts a new
  // ArchiveRecord.round.
  absl::Status Renew(bool take_over, uint64_t now_ns = 0);

 private:
  Bucket& bucket_;
  const std::string cluster_;
  const Log log_;
};

}  // namespace appendfs
