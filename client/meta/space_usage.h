#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include "client/appendfs.h"
#include "common/quota_attribute.h"
#include "proto/quota.pb.h"

namespace appendfs {

// The figures that df(1) shows for a directory: the cluster's capacity and free space, or those of
// the quota that applies there.
struct SpaceUsage {
  uint64_t total_bytes = 0, free_bytes = 0;
  uint64_t available_bytes = 0;  // below free_bytes if the cluster has less than the quota leaves
  uint64_t files = 0;
  std::optional<uint64_t> free_files;  // files that may still be created; nullopt if unlimited
};

// The cluster's capacity is unknown while no chunkserver is up, and until a mount that has started
// in an outage reaches a master. It then counts as `unknown_bytes`, all of them free.
inline absl::StatusOr<SpaceUsage> GetSpaceUsage(Client& client, InodeId directory,
                                                uint64_t unknown_bytes = 0) {
  APPENDFS_ASSIGN_OR_RETURN(FileSystemStatus cluster, client.StatFs());
  if (cluster.total_bytes == 0) cluster.total_bytes = cluster.available_bytes = unknown_bytes;
  v1::QuotaInfo quota;
  const absl::StatusOr<std::string> value = client.GetXattr(directory, kQuotaAttribute);
  if (value.ok() && !quota.ParseFromString(*value))
    return MakeError(v1::INPUT_OUTPUT, "the master's quota information cannot be parsed");
  if (!value.ok() && !HasReason(value.status(), v1::NO_ATTRIBUTE)) return value.status();

  SpaceUsage usage{.total_bytes = cluster.total_bytes,
                   .free_bytes = cluster.available_bytes,
                   .files = cluster.files};
  if (quota.max_bytes() != 0) {
    usage.total_bytes = quota.max_bytes();
    usage.free_bytes = quota.max_bytes() - std::min(quota.max_bytes(), quota.used_bytes());
  }
  if (quota.max_files() != 0) {
    usage.files = quota.used_files();
    usage.free_files = quota.max_files() - std::min(quota.max_files(), quota.used_files());
  }
  usage.available_bytes = std::min(usage.free_bytes, cluster.available_bytes);
  return usage;
}

}  // namespace appendfs
