#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/security/credentials.h"
#include "common/security/identity_file.h"
#include "common/security/saved_identities.h"
#include "common/status.h"
#include "common/util/address_list.h"

namespace appendfs {

// Loads and saves the identity with which a client or command authenticates. In these functions,
// `masters` is a comma-separated list of host:port, and `identity` is as in ClientOptions.

inline constexpr char kNoIdentity[] = "none";

// Returns the identity to use. If several are saved, prefers one with the role `preferred`. Returns
// nullopt if there is none, as in an open cluster or if the file has not been written yet. Returns
// the errors of ReadIdentityFile.
absl::StatusOr<std::optional<StoredIdentity>> FindOwnIdentity(
    const std::string& masters, const std::string& identity, v1::Role preferred,
    const SavedIdentities& saved = SavedIdentities::OfThisUser());

// Like FindOwnIdentity, once the cluster's id is known. Returns WRONG_CLUSTER if the file
// `identity` is for another cluster.
absl::StatusOr<std::optional<StoredIdentity>> FindIdentityInCluster(
    const std::string& cluster_uuid, const std::string& identity, v1::Role preferred,
    const SavedIdentities& saved = SavedIdentities::OfThisUser());

// Returns the saved identity for the closed cluster that has refused a plaintext connection with
// `refusal`. The TLS handshake then verifies that it is that cluster.
absl::StatusOr<std::optional<StoredIdentity>> FindIdentityAfterRefusal(
    const absl::Status& refusal, v1::Role preferred,
    const SavedIdentities& saved = SavedIdentities::OfThisUser());

// Returns the masters that are saved with an identity, newest first.
AddressList SavedMasters(const StoredIdentity& stored);
// Returns those besides `masters`, or none unless `masters` is known to mean the same cluster.
AddressList OtherSavedMasters(const std::string& masters, const StoredIdentity& stored);
// Like OtherSavedMasters, but returns none while any server listens at `masters`: if that belongs
// to another cluster, the user may have meant it. Blocks for the probe.
AddressList FindReplacementMasters(const std::string& masters, const StoredIdentity& stored);

// Adds the addresses that an authenticated master has `announced` to `stored`, and `masters` if
// that is a new name for the cluster. Returns true if `stored` has changed.
bool LearnMasters(const std::string& masters, const std::string& identity,
                  const AddressList& announced, StoredIdentity& stored);

// Like FindOwnIdentity, for operator commands. The credentials are empty if there is no identity.
absl::StatusOr<std::shared_ptr<Credentials>> LoadCredentials(const std::string& masters,
                                                             const std::string& identity);

// Returns true if the identity `found` in the file should replace `present`, which may be null.
// Returns false if they are the same, or if the file was restored to an older key, which is no
// longer valid.
bool Replaces(const Identity& found, const Identity* present);

// Installs a stored identity and its security state in `credentials`.
absl::Status InstallIdentity(const StoredIdentity& stored, Credentials& credentials);

// Saves an identity to the file `identity`, or to the default location of SavedIdentities if that
// is empty. Returns the path.
absl::StatusOr<std::string> SaveIdentityTo(const StoredIdentity& stored,
                                           const std::string& identity);

// Returns the default name of a new identity: the host name ("web7") for root, and user and host
// ("anna.web7") for other users.
std::string DefaultIdentityName();

}  // namespace appendfs
