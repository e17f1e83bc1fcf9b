#include "client/impl/cluster_locator.h"

#include <glog/logging.h>

#include <utility>

#include "client/rpc/load_credentials.h"
#include "common/link/address_probe.h"
#include "common/rate_limited_log.h"
#include "common/str_cat.h"

namespace appendfs {

absl::StatusOr<std::unique_ptr<ClusterLocator>> ClusterLocator::Locate(const ClientOptions& options,
                                                                       bool is_successor,
                                                                       ClientIdentity& identity) {
  std::unique_ptr<ClusterLocator> self(new ClusterLocator(options, identity));
  if (!options.spool_directory.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(
        self->spool_, SpoolSideFiles::Open(options.spool_directory, options.spool_descriptor));
    self->saved_ = SpoolMasters::Load(*self->spool_);
  }
  const std::optional<SpoolMasters>& saved = self->saved_;
  if (saved && self->MeansSavedCluster()) identity.cluster()->AddSaved(saved->masters);
  if (is_successor) return self;  // its session names the cluster
  if (!saved) {
    identity.FindReplacedMasters();
    return self;
  }
  const auto wrong_cluster = [&](const std::string& other) {
    return MakeError(
        v1::WRONG_CLUSTER,
        StrCat(options.spool_directory, " is the spool of cluster ", saved->cluster_uuid,
               ", not of ", other,
               ": use a separate spool directory for each cluster (option spool=DIR)"));
  };
  const std::shared_ptr<const Identity> by_address = identity.credentials()->identity();
  if (by_address && by_address->subject().cluster_uuid != saved->cluster_uuid)
    return wrong_cluster(by_address->subject().cluster_uuid);
  APPENDFS_RETURN_IF_ERROR(identity.ExpectCluster(saved->cluster_uuid));
  // Over TLS, another cluster at a new address would look like an outage instead of a mistake.
  if (!by_address && identity.credentials()->refuses_open() && !self->MeansSavedCluster()) {
    const absl::Status greeted = GreetWithoutIdentity(self->configured_, options.connect_timeout);
    if (greeted.ok()) return wrong_cluster(StrCat("the open cluster at ", options.master));
    const std::string named = ToProto(greeted).cluster_uuid();
    if (!named.empty() && named != saved->cluster_uuid) return wrong_cluster(named);
  }
  if (saved->is_authenticated && !identity.credentials()->identity() &&
      options.identity != kNoIdentity)
    return MakeError(
        v1::ACCESS_DENIED,
        StrCat(options.spool_directory, " is the spool of cluster ", saved->cluster_uuid,
               ", for which this host has no identity any more: run 'appendfs join', or use the "
               "identity 'none' if that cluster is open"));
  return self;
}

// An address that is new to the spool may be meant for another cluster. If it does not respond,
// the mount must not silently write to the old one.
bool ClusterLocator::MeansSavedCluster() const {
  return HaveCommonAddress(configured_, MergeAddresses(saved_->configured, saved_->masters));
}

void ClusterLocator::SaveMasters() {
  SpoolMasters now{identity_.cluster()->uuid(), configured_, identity_.cluster()->masters(),
                   identity_.credentials()->identity() != nullptr};
  if (now == saved_) return;
  if (const absl::Status written = now.Save(*spool_); !written.ok()) {
    APPENDFS_LOG_EVERY(WARNING, 600)
        << "cannot save the masters for the next mount: " << written.message();
    return;
  }
  saved_ = std::move(now);
}

}  // namespace appendfs
