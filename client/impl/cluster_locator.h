#pragma once

#include <memory>
#include <optional>

#include "client/appendfs.h"
#include "client/rpc/client_identity.h"
#include "client/spool/spool_masters.h"

namespace appendfs {

// Decides which cluster a starting client means and where to look for it, from what the host has
// saved, and keeps the spool's list of masters current. Owned by ClientComponents. Not thread-safe.
class ClusterLocator {
 public:
  // Fills in `identity.cluster()`; `identity` must outlive the result. `is_successor` is set for a
  // mount's restarted daemon, which must neither wait nor fail. Returns the errors of
  // ReadIdentityFile and SpoolSideFiles::Open, and ACCESS_DENIED if the spool would be delivered
  // without the authentication that it had before.
  static absl::StatusOr<std::unique_ptr<ClusterLocator>> Locate(const ClientOptions& options,
                                                                bool is_successor,
                                                                ClientIdentity& identity);

  // Saves the masters in the spool if they have changed. Call it only with the spool's lock, and
  // after the leader has listed them.
  void SaveMasters();

 private:
  ClusterLocator(const ClientOptions& options, const ClientIdentity& identity)
      : configured_(SplitAddressList(options.master)), identity_(identity) {}

  bool MeansSavedCluster() const;

  const AddressList configured_;
  const ClientIdentity& identity_;
  std::unique_ptr<SpoolSideFiles> spool_;  // null without a spool
  std::optional<SpoolMasters> saved_;
};

}  // namespace appendfs
