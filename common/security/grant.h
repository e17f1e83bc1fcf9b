#pragma once

#include <string>
#include <string_view>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/ids.h"
#include "common/status.h"
#include "proto/security.pb.h"

namespace appendfs {

// A capability token with which a master gives a guest (restricted client) access to one file. The
// guest presents it to chunkservers. It is signed with a key that only masters and chunkservers
// know, so that no master has to take part in an append.
struct Grant {
  uint64_t guest = 0;  // the guest's identity number, which must match its TLS certificate
  ClientId client;     // the client id under which the guest may append
  InodeId inode;
  v1::Rights rights = v1::RIGHTS_UNSPECIFIED;
};

// Returns the signed grant as v1::Chunk carries it. The format is private to this file. A grant
// without an inode is for the list of chunks `covered`, which its signature includes.
std::string SignGrant(const Grant& grant, const v1::GrantKey& key, std::string_view covered = "");
// Returns the number of the key that a grant claims to be signed with, without verifying it.
// Returns 0 if the grant is malformed.
uint64_t GrantKeyNumber(std::string_view grant);

// The valid grant keys that a chunkserver has received from the master. Thread-safe.
class GrantKeyring {
 public:
  // Replaces the keys, unless `keys` has no newer key than the current set.
  void Set(const v1::GrantKeys& keys);
  void Clear();
  v1::GrantKeys keys() const;
  uint64_t newest() const;  // the number of the newest key; 0 if there are no keys

  // Verifies and decodes a grant. Returns GRANT_OUTDATED if its key has expired or has not arrived
  // yet, and ACCESS_DENIED if the grant is missing, malformed or forged.
  absl::StatusOr<Grant> Open(std::string_view grant, std::string_view covered = "") const;

 private:
  mutable absl::Mutex mutex_;
  v1::GrantKeys keys_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
