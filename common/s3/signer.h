#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "common/s3/bucket_config.h"
#include "common/s3/http_transport.h"

namespace appendfs {

// A request to a bucket, before it is addressed and signed.
struct S3Request {
  std::string method;
  std::string key;  // with the prefix; empty for the bucket itself
  std::map<std::string, std::string> query;
  std::map<std::string, std::string> headers;  // with lower-case names
  std::string_view body;
};

// Returns the HTTP request with an AWS Signature Version 4 over all its headers and its body. The
// signer of libcurl 7.88 is not used, because it does not sort the query.
HttpTransport::Request SignS3Request(const BucketConfig& config, const S3Request& request,
                                     uint64_t now_ns);

// Returns a URL with which a process without keys can make the request. It must send the same
// headers.
std::string PresignS3Url(const BucketConfig& config, const S3Request& request, uint64_t now_ns,
                         std::chrono::seconds lifetime);

// Return URLs for a PresignedClient. `key` is without the prefix, and `version` may be empty. An
// upload must send the DataUploadHeaders of `config`.
inline constexpr std::chrono::minutes kPresignedUrlLifetime{15};
std::string PresignUpload(const BucketConfig& config, const std::string& key,
                          const std::string& content_md5, uint64_t now_ns);
std::string PresignDownload(const BucketConfig& config, const std::string& key,
                            const std::string& version, uint64_t now_ns);

// Returns the value of the header Content-MD5, the only checksum that all servers verify.
std::string ContentMd5(std::string_view body);

}  // namespace appendfs
