#pragma once

#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/security/identity_file.h"
#include "common/status.h"

namespace appendfs {

// The identities with which a user or a host has joined clusters:
//
//   ~/.config/appendfs/identities/CLUSTER.pem         the user's ($XDG_CONFIG_HOME for ~/.config)
//   ~/.config/appendfs/identities/CLUSTER-mount.pem   for the user's mounts and programs
//   /etc/appendfs/identities/CLUSTER.pem              the host's, for root's mounts
//
// The user's identities take precedence. If several clusters have used the same address, the most
// recently written file wins. Every call reads the files again.
class SavedIdentities {
 public:
  // `user_dir` is empty for a user without a home directory.
  SavedIdentities(std::string user_dir, std::string shared)
      : user_dir_(std::move(user_dir)), shared_(std::move(shared)) {}
  static SavedIdentities OfThisUser();

  // Returns the identity for the cluster that has one of these masters (comma-separated host:port),
  // or nullopt if that cluster was never joined. An identity with the role `preferred` takes
  // precedence; guest and mount count as the same role. Returns the errors of ReadIdentityFile, but
  // only for a file that lists one of these masters.
  absl::StatusOr<std::optional<StoredIdentity>> Find(
      const std::string& masters, v1::Role preferred = v1::ROLE_UNSPECIFIED) const;
  // Like Find, for the cluster with this id.
  absl::StatusOr<std::optional<StoredIdentity>> FindByCluster(const std::string& cluster_uuid,
                                                              v1::Role preferred) const;
  // Returns the ids of the clusters for which there is a readable identity.
  std::vector<std::string> Clusters() const;
  // Saves an identity under its cluster's uuid and returns the path. A mount or guest identity that
  // root saves belongs to the host, and any other to the user.
  absl::StatusOr<std::string> Save(const StoredIdentity& stored) const;
  // Returns the path at which Save puts an identity.
  std::string PathFor(const Subject& subject) const;
  // Returns the directory in which Save puts an identity of this role, and creates it if necessary.
  absl::StatusOr<std::string> MakeDirectoryFor(v1::Role role) const;

 private:
  absl::StatusOr<std::optional<StoredIdentity>> FindIf(
      absl::FunctionRef<bool(const std::string& path)> matches, v1::Role preferred) const;

  const std::string user_dir_, shared_;
};

}  // namespace appendfs
