#pragma once

#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cli/cluster/layout.h"
#include "cli/support/call_options.h"
#include "common/status.h"
#include "proto/security.pb.h"

namespace appendfs::cli {

// The flag of the master that bootstraps a closed cluster. It stays in the layout, and has no
// effect on later starts.
inline constexpr char kClosedFlag[] = "--closed";

// Returns true if the cluster has identities, or will have them once its first master starts.
bool HasIdentities(const ClusterLayout& layout);

// Manages authentication for a closed cluster on one machine. It creates invitations for servers,
// which store their identities in their data directories, and identity files for commands and
// mounts:
//
//   DIR/identities/operator.pem   for the user who has started the cluster
//   DIR/identities/mount1.pem     one for each mount
//
// All requests go through the leader's local socket, which accepts the user that runs the master.
// Only the link of `LinkOperator` is outside DIR. Not thread-safe.
class ClusterIdentities {
 public:
  explicit ClusterIdentities(std::string dir) : dir_(std::move(dir)) {}

  std::string OperatorFile() const { return FileOf(kOperator); }

  // Returns the options for calling this cluster's servers as its operator, enrolling the operator
  // first if necessary. Returns UNREACHABLE or NOT_LEADER if there is no leader.
  absl::StatusOr<CallOptions> Calls(const ClusterLayout& layout, std::chrono::milliseconds timeout);

  // Returns the environment variables that give a process its identity or a join token. Returns
  // UNREACHABLE or NOT_LEADER if there is no leader.
  absl::StatusOr<std::vector<std::string>> Admit(const ClusterLayout& layout,
                                                 const ClusterProcess& process) const;

  // Links the operator's file into this user's saved identities, where commands, mounts and
  // libraries find it by the cluster's address. A copy would be locked out by the next key
  // rotation. Keeps an identity with which the user has joined the cluster.
  absl::Status LinkOperator() const;
  // Removes that link, because another cluster may use the address next.
  void UnlinkOperator() const;

 private:
  static constexpr char kOperator[] = "operator";

  std::string FileOf(std::string_view name) const;
  absl::Status Join(const ClusterLayout& layout, v1::Role role, const std::string& name) const;

  const std::string dir_;
  std::shared_ptr<Credentials> operator_;
};

}  // namespace appendfs::cli
