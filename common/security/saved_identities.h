#pragma once

#include <optional>
#include <string>

#include "common/security/identity_file.h"
#include "common/status.h"

namespace appendfs {

// The identities that a user or a host has joined clusters with:
//
//   ~/.config/appendfs/identities/CLUSTER.pem         one's own ($XDG_CONFIG_HOME for ~/.config)
//   ~/.config/appendfs/identities/CLUSTER-mount.pem   of one's mounts and programs
//   /etc/appendfs/identities/CLUSTER.pem              of the host: root's mounts
//
// One's own win, and of several clusters at one address the one that was joined or heard of last.
// Files are read with each call.
class SavedIdentities {
 public:
  // `own` is empty for a user without a home.
  SavedIdentities(std::string own, std::string shared)
      : own_(std::move(own)), shared_(std::move(shared)) {}
  static SavedIdentities OfThisUser();

  // The one of the cluster that has one of these masters (host:port, separated by commas); none: it
  // was never joined. One of the role `preferred` wins over all others; a guest's is as good as a
  // mount's. Errors: those of ReadIdentityFile, for a file that names one of them.
  absl::StatusOr<std::optional<KeptIdentity>> Find(const std::string& masters,
                                                   v1::Role preferred = v1::ROLE_UNSPECIFIED) const;
  // For its cluster; the path. What root joins as a mount or a guest is the host's, the rest one's
  // own.
  absl::StatusOr<std::string> Save(const KeptIdentity& kept) const;
  // The directory in which Save puts an identity of this role; created if it is missing.
  absl::StatusOr<std::string> MakeDirectoryFor(v1::Role role) const;

 private:
  const std::string own_, shared_;
};

}  // namespace appendfs
