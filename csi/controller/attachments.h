#pragma once

#include <string>

#include "cli/support/master_admin_client.h"

// A volume is attached to a node while the cluster has a join token or a guest identity that is
// named after both. The controller keeps no other record of attachments.
namespace appendfs::csi {

// Returns a single-use join token for the node, and revokes any earlier one. Returns "" if the node
// has joined already, and ALREADY_EXISTS if it is attached with other rights or another owner.
absl::StatusOr<std::string> Attach(const cli::MasterAdminClient& admin, const std::string& volume,
                                   const std::string& node, const v1::Export& access);

// Revokes the node's token and identity, or those of all nodes if `node` is empty. The node does
// not have to respond, so this also fences a lost node.
absl::Status Detach(const cli::MasterAdminClient& admin, const std::string& volume,
                    const std::string& node);

// Returns FAILED_PRECONDITION if the volume or a directory in it has a guest or a join token,
// including those that an operator created.
absl::Status CheckDetached(const cli::MasterAdminClient& admin, const std::string& volume);

}  // namespace appendfs::csi
