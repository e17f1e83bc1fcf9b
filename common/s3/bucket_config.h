#pragma once

#include <map>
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
  std::string ca_file;             // empty for the system's CAs
  bool bucket_in_host = false;     // virtual-hosted style rather than path style
  bool object_lock = false;        // retained files may be locked in the bucket, in compliance mode
  std::string session_token;       // empty unless the keys are temporary
  std::string credential_process;  // a shell command that prints the keys; see CredentialProcess
  std::string proxy;               // the URL of an HTTP proxy, which may have a password
  std::string encryption, kms_key;  // the values of the server-side encryption headers
  std::string storage_class;        // for file data

  // Returns the headers of every upload, with lower-case names.
  std::map<std::string, std::string> UploadHeaders() const;
  // Returns those of an upload of file data. Catalogues keep the default storage class, because
  // other classes charge for at least a month, and most catalogues live for two hours.
  std::map<std::string, std::string> DataUploadHeaders() const;
};

// Errors are INVALID, and name `path` and the line. They never quote a value, which may be a key.
absl::StatusOr<BucketConfig> ParseBucketConfig(std::string_view text, const std::string& path);
// Also refuses a file that other users can access.
absl::StatusOr<BucketConfig> LoadBucketConfig(FileSystem& files, const std::string& path);

}  // namespace appendfs
