#pragma once

#include <string_view>

#include "common/status.h"
#include "common/str_cat.h"

namespace appendfs {

// The gRPC metadata in which a client names its cluster.
inline constexpr char kClusterMetadataKey[] = "appendfs-cluster";

// Returns WRONG_CLUSTER if a client expects another cluster than this master's `own`. Session ids
// and inodes are small numbers that are valid in most clusters, so requests would succeed there.
inline absl::Status CheckExpectedCluster(std::string_view expected, std::string_view own) {
  if (expected.empty() || expected == own) return absl::OkStatus();
  return MakeError(v1::WRONG_CLUSTER, StrCat("this is the master of cluster ", own, ", not of ",
                                             expected, ": check the master's address"));
}

}  // namespace appendfs
