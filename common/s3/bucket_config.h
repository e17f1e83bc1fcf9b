#pragma once

#include <string>
#include <string_view>

#include "common/os/file_system.h"
#include "common/status.h"

namespace appendfs {

// Where a bucket is, and the keys for it. appendfs-master(8) describes the file that has them. That
// file is the only source: neither the environment nor a metadata service is consulted.
struct BucketConfig {
  bool uses_tls = true;
  std::string host;  // with the port, unless it is the scheme's default
  std::string bucket;
  std::string prefix;  // empty, or ends in a slash
  std::string region = "us-east-1";
  std::string access_key, secret_key;
  std::string ca_file;          // empty for the system's CAs
  bool bucket_in_host = false;  // virtual-hosted style rather than path style
  bool object_lock = false;     // retained files may be locked in the bucket, in compliance mode
};

// Errors are INVALID, and name `path` and the line. They never quote a value, which may be a key.
absl::StatusOr<BucketConfig> ParseBucketConfig(std::string_view text, const std::string& path);
// Also refuses a file that other users can access.
absl::StatusOr<BucketConfig> LoadBucketConfig(FileSystem& files, const std::string& path);

}  // namespace appendfs
