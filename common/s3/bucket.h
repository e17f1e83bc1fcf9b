#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "common/status.h"

namespace appendfs {

// A bucket of an object store, below a fixed prefix. Calls block, and retry transient failures.
// Errors name the bucket, the cause and the remedy. After an error, a write may still take effect.
class Bucket {
 public:
  struct Object {
    std::string key;
    uint64_t bytes = 0;
    bool may_be_offline = false;  // its storage class is not known to be readable at once
  };

  virtual ~Bucket() = default;
  // Returns the bucket's URL with the prefix, for messages.
  virtual std::string location() const = 0;
  // Writes an object. The key must be one that no other writer can choose.
  virtual absl::Status Put(const std::string& key, std::string_view bytes) = 0;
  // Returns NO_ENTRY if there is no such object.
  virtual absl::StatusOr<std::string> Get(const std::string& key) = 0;
  // Returns the objects directly below `directory`, which is empty or ends in a slash, in any
  // order. Deeper objects appear as one entry per subdirectory, with a key that ends in a slash.
  virtual absl::StatusOr<std::vector<Object>> List(const std::string& directory) = 0;
  // Succeeds if there is no such object.
  virtual absl::Status Delete(const std::string& key) = 0;

  // The defaults of the next four methods use those above.

  // Visits all objects below `directory`, at any depth and in any order.
  virtual absl::Status ListTree(const std::string& directory,
                                const std::function<void(const Object&)>& visit);
  static constexpr size_t kMaxKeysPerDelete = 1000;
  virtual absl::Status DeleteMany(std::span<const std::string> keys);
  // Like Get, for one version. An empty `version` means the current one.
  virtual absl::StatusOr<std::string> GetVersion(const std::string& key,
                                                 const std::string& version);
  struct Version {
    std::string id;  // empty in a bucket without versions
    uint64_t bytes = 0;
    std::string expiration;  // the header x-amz-expiration, if the server has sent it
  };
  // Requests the object as a read would. Returns NO_ENTRY unless it exists in this version, and
  // NOT_PERMITTED if it is offline.
  virtual absl::StatusOr<Version> FindVersion(const std::string& key, const std::string& version);

  // Calls `request` for each index below `count`, so that the round trips overlap. The calls may
  // run on several threads, and each must use only the bucket that it gets. No call starts after
  // one has failed. The default runs them in order.
  using Request = std::function<absl::Status(Bucket& bucket, size_t index)>;
  virtual absl::Status RunConcurrently(size_t count, const Request& request);

  // Returns true if the operator has enabled Object Lock.
  virtual bool has_object_lock() const { return false; }
  // Protects a version in compliance mode, so that not even the bucket's owner can delete it before
  // `until_ns`. A lock that lasts longer stays.
  virtual absl::Status Lock(const std::string& key, const std::string& version, uint64_t until_ns);
};

}  // namespace appendfs
