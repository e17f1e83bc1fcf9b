#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/link/join.h"
#include "common/os/file_system.h"

namespace appendfs::csi {

// Exchanges join tokens for identities, and stores them in the state directory:
//
//   KEY/identity.pem   the identity; its user rewrites the file when the key rotates
//   KEY/next.pem       a new identity, which replaces it once that user has stopped
//   KEY/token          the SHA-256 of the last token, to distinguish a retry from a new token
//
// Thread-safe, but the caller must serialize the calls for one key.
class IdentityStore {
 public:
  IdentityStore(FileSystem& files, std::string directory, std::string masters)
      : files_(files), directory_(std::move(directory)), masters_(std::move(masters)) {}

  // Joins with `token` unless it has been used here before. Returns true if a new identity waits
  // for Activate, and ACCESS_DENIED if there is neither a valid token nor a stored identity.
  absl::StatusOr<bool> Redeem(const std::string& key, const std::optional<JoinToken>& token,
                              v1::Role role);
  // Replaces the identity with the new one. No process may be using the old one.
  absl::Status Activate(const std::string& key);
  std::string PathOf(const std::string& key) const {
    return directory_ + "/" + key + "/identity.pem";
  }

  std::vector<std::string> Keys() const;
  // Records that the identity has been in use until now.
  void Touch(const std::string& key) const;
  // Removes the identity if it has been neither written nor touched for `age`.
  void RemoveIfOlder(const std::string& key, Duration age) const;

 private:
  absl::Status JoinAndSave(const std::string& path, JoinToken token, v1::Role role);

  FileSystem& files_;
  const std::string directory_, masters_;
  absl::Mutex mutex_;
  // Unfinished joins by identity file. If a response is lost in a failover, only a retry with the
  // same joiner can still use the token.
  std::map<std::string, ClusterJoiner> joiners_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::csi
