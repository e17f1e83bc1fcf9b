#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/s3/bucket.h"
#include "common/s3/http_transport.h"

namespace appendfs {

// One page of a ListObjectsV2 response.
struct ListingPage {
  std::vector<Bucket::Object> objects;
  std::string next_token;  // empty on the last page
};
// Returns INPUT_OUTPUT unless the body is a complete listing. A partial one must never pass as
// complete, because callers conclude that objects do not exist.
absl::StatusOr<ListingPage> ParseListingPage(std::string_view body);

// Returns OK if the body is a DeleteObjects response that reports no failure.
absl::Status ParseDeleteResult(std::string_view body);

inline constexpr uint64_t kMaxS3ErrorBytes = 8 << 10;  // of an error response to a ranged GET

// Returns how many seconds the local clock is ahead of the server's, if the response has a date.
std::optional<int64_t> ClockSkewSeconds(const HttpTransport::Response& response, uint64_t now_ns);
// Describes a difference from `ClockSkewSeconds`, with the remedy.
std::string DescribeClockSkew(int64_t seconds);

// Returns true unless the response is a success. The failure of a write can have the status 200.
bool IsFailure(const HttpTransport::Request& request, const HttpTransport::Response& response);
// Returns the error for a response that is not a success, with its cause and remedy. It is
// transient (IsTransient) if the request should be retried, and NO_ENTRY only for a missing object.
absl::Status S3Error(const HttpTransport::Response& response, uint64_t now_ns);

}  // namespace appendfs
