#pragma once

#include <functional>
#include <string_view>

#include "common/s3/s3_bucket.h"
#include "proto/archive.pb.h"

namespace appendfs {

// Tests everything that the archive relies on, with a few temporary objects below the cluster's
// prefix. Blocks.
v1::CheckArchiveResponse CheckBucket(
    S3Bucket& bucket, std::string_view cluster, const Clock& clock = SystemClock(),
    const std::function<bool()>& is_cancelled = [] { return false; });

}  // namespace appendfs
