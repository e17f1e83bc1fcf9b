#include "cli/support/reloading_identity.h"

#include <chrono>
#include <optional>
#include <utility>

#include "client/rpc/load_credentials.h"

namespace appendfs::cli {
namespace {

constexpr Duration kReloadInterval = std::chrono::seconds(5);

}  // namespace

ReloadingIdentity::ReloadingIdentity(std::string masters, std::string identity,
                                     std::shared_ptr<Credentials> credentials, Duration now)
    : masters_(std::move(masters)),
      identity_(std::move(identity)),
      credentials_(std::move(credentials)),
      read_at_(now) {}

void ReloadingIdentity::MaybeReload(Duration now) {
  {
    absl::MutexLock lock(&mutex_);
    if (now - read_at_ < kReloadInterval) return;
    read_at_ = now;
  }
  const std::optional<StoredIdentity> stored = Read();
  // Errors can be ignored: if the current identity is no longer valid, the server reports that.
  if (stored && Replaces(*stored->identity, credentials_->identity().get()))
    InstallIdentity(*stored, *credentials_).IgnoreError();
}

AddressList ReloadingIdentity::FindOtherMasters() const {
  // Only TLS proves that a saved address still belongs to the cluster.
  const std::optional<StoredIdentity> stored = credentials_->identity() ? Read() : std::nullopt;
  return stored ? FindReplacementMasters(masters_, *stored) : AddressList();
}

std::optional<StoredIdentity> ReloadingIdentity::Read() const {
  const std::shared_ptr<const Identity> current = credentials_->identity();
  const auto stored =
      current ? FindIdentityInCluster(current->subject().cluster_uuid, identity_, v1::ROLE_OPERATOR)
              : FindOwnIdentity(masters_, identity_, v1::ROLE_OPERATOR);
  return stored.ok() ? *stored : std::nullopt;
}

}  // namespace appendfs::cli
