#pragma once

#include <optional>
#include <string>
#include <utility>

#include "cli/support/master_admin_client.h"
#include "csi/bootstrap/secret_client.h"

namespace appendfs::csi {

// Keeps a valid join token in a Secret, under the key `line`. The key `invitation` has the token's
// number, because the master lists its tokens by number. All state is in the Secret and in the
// cluster, so any master's pod can continue the work. Used by one thread.
class TokenPublisher {
 public:
  // `admin` uses the local socket of a master. `masters` are the addresses to put into tokens.
  TokenPublisher(const cli::MasterAdminClient& admin, SecretClient& secrets, std::string masters)
      : admin_(admin), secrets_(secrets), masters_(std::move(masters)) {}

  // Replaces the Secret's token unless it matches `wanted` and stays valid for long enough, and
  // revokes one that grants something else. In an open cluster it writes "none". Returns NOT_LEADER
  // unless the master leads.
  absl::Status Refresh(const std::string& secret_name, v1::InviteRequest wanted);

 private:
  // Returns the Secret's token as the master lists it, if it is still valid.
  absl::StatusOr<std::optional<v1::Invitation>> FindInvitation(const SecretClient::Secret& secret);

  const cli::MasterAdminClient& admin_;
  SecretClient& secrets_;
  const std::string masters_;
};

}  // namespace appendfs::csi
