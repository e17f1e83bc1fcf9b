#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/s3/http_transport.h"

namespace appendfs {

// An enabled lifecycle rule that applies to objects without tags, as AppendFS writes them. Filters
// by size are ignored, because those objects have all sizes.
struct LifecycleRule {
  struct Transition {
    std::string storage_class, when;
  };
  std::string id;
  std::string prefix;      // of the whole key
  std::string expiration;  // of current versions, such as "after 30 days"; empty for never
  std::vector<Transition> transitions;  // of current versions
  bool expires_old_versions = false;

  bool CoversAllOf(std::string_view directory) const { return directory.starts_with(prefix); }
  bool CoversAnyOf(std::string_view directory) const {
    return CoversAllOf(directory) || prefix.starts_with(directory);
  }
};

struct Lifecycle {
  enum class Access { kRead, kDenied, kUnsupported };
  Access access = Access::kRead;
  std::vector<LifecycleRule> rules;  // all their texts but the prefix are safe to print
  // The response was a 404 without a body. Garage means "no rules" by that, but a proxy that has
  // lost its route to the server sends the same.
  bool is_bare_404 = false;
};

// Parses any response to GetBucketLifecycleConfiguration. Returns nullopt for a failure that says
// nothing about the rules or the access to them, such as an overloaded server or a truncated body.
std::optional<Lifecycle> ParseLifecycle(const HttpTransport::Response& response);

// Returns the rule that an x-amz-expiration header announces, or nullopt if it has no date.
std::optional<LifecycleRule> ParseExpirationHeader(std::string_view header);

// Whether objects of a storage class can be read without a restore. Servers such as MinIO let the
// operator name the classes, so a class may be neither.
bool IsOnlineStorageClass(std::string_view name);
bool IsOfflineStorageClass(std::string_view name);

}  // namespace appendfs
