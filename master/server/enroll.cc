#include "master/server/enroll.h"

#include <glog/logging.h>

#include <chrono>
#include <memory>
#include <string>

#include "absl/time/clock.h"
#include "common/link/join.h"
#include "common/os/listen_sockets.h"
#include "common/security/certificate_authority.h"
#include "common/security/subject.h"
#include "common/str_cat.h"
#include "common/util/address_list.h"
#include "master/raft/consensus_log.h"
#include "master/storage/data_directory.h"

namespace appendfs {
namespace {

constexpr Duration kJoinAttemptTimeout = std::chrono::seconds(10);
// The timeout of a join that is not retried. It is short because all masters may be starting at the
// same time, with none able to reply.
constexpr Duration kSingleAttemptTimeout = std::chrono::seconds(2);
constexpr absl::Duration kInvitationRetryInterval = absl::Milliseconds(200);
constexpr std::string_view kUnitRemembersCluster =
    "the systemd unit remembers the cluster in /var/lib/appendfs-cluster/master";

// Exchanges the join token for an identity, and stores it. If `cluster_uuid` is not empty, joins
// only that cluster. If `waits` is true, retries while no master responds.
absl::Status RedeemInvitation(const JoinToken& line, const std::string& cluster_uuid,
                              LocalIdentity& identity, bool waits) {
  ClusterJoiner joiner;
  const JoinRequirements required{v1::ROLE_MASTER, cluster_uuid};
  absl::StatusOr<StoredIdentity> joined = joiner.Join(
      line, HostSubjectName(), required, waits ? kJoinAttemptTimeout : kSingleAttemptTimeout);
  while (waits && IsTransient(joined.status())) {
    LOG(INFO) << "waiting for a master of the inviting cluster (" << line.masters
              << "): " << joined.status().message();
    absl::SleepFor(kInvitationRetryInterval);
    joined = joiner.Join(line, HostSubjectName(), required, kJoinAttemptTimeout);
  }
  APPENDFS_RETURN_IF_ERROR(joined.status());
  const Subject& subject = joined->identity->subject();
  LOG(INFO) << "joined cluster " << subject.cluster_uuid << " as master " << subject.name;
  return identity.Save(*joined);
}

// Finds the local mistakes that would fail the join after the invitation has been used up.
absl::Status CheckCanServe(const MasterOptions& options) {
  APPENDFS_ASSIGN_OR_RETURN(const ListenSockets listening, ListenOn(options.listen));
  const std::string address = options.advertise.empty()
                                  ? AdvertisedAddress(options.listen, listening.port)
                                  : options.advertise;
  if (!IsLoopbackAddress(address) || IsLoopbackAddress(options.invitation->masters))
    return absl::OkStatus();
  return MakeError(v1::INVALID,
                   StrCat("the new master serves at ", address,
                          ", where others cannot reach it: start it with --listen or --advertise "
                          "HOST:PORT; the invitation was not used"));
}

absl::Status JoinWithEmptyDirectory(const MasterOptions& options, LocalIdentity& identity) {
  APPENDFS_RETURN_IF_ERROR(CheckCanServe(options));
  absl::Status taken =
      RedeemInvitation(*options.invitation, options.cluster, identity, /*waits=*/true);
  if (!HasReason(taken, v1::WRONG_CLUSTER)) return taken;
  return MakeError(v1::WRONG_CLUSTER, StrCat(FromAbsl(taken.message()),
                                             ". To join that cluster, start without --cluster; ",
                                             kUnitRemembersCluster));
}

// A standalone master with metadata never joins. The invitation is either left over (the master was
// restored, or the other masters were removed), or this master has bootstrapped a cluster by
// mistake.
absl::Status CheckInvitationIsLeftOver(const MasterOptions& options,
                                       const std::string& own_cluster) {
  const JoinToken& line = *options.invitation;
  const absl::StatusOr<std::string> inviting = FindInvitingCluster(line, kSingleAttemptTimeout);
  if (inviting.ok() && !own_cluster.empty() && *inviting != own_cluster)
    return MakeError(
        v1::WRONG_CLUSTER,
        StrCat(options.data_dir, " holds cluster ", own_cluster,
               ", but the invitation (--join) is to cluster ", *inviting, " at ", line.masters,
               ", and was not used. To keep serving this directory, remove the invitation. To "
               "join, move the directory away and start without --cluster; ",
               kUnitRemembersCluster));
  LOG(WARNING) << "the invitation (--join) to " << line.masters
               << " is ignored: " << options.data_dir << " already holds cluster " << own_cluster
               << ", and only a master with an empty data directory can join";
  return absl::OkStatus();
}

}  // namespace

absl::Status LoadOrJoin(const MasterOptions& options, FileSystem& files, LocalIdentity& identity,
                        const Credentials& credentials) {
  APPENDFS_RETURN_IF_ERROR(identity.Load());
  const std::shared_ptr<const Identity> own = credentials.identity();
  APPENDFS_ASSIGN_OR_RETURN(const bool holds, HoldsMetadata(files, options.data_dir));
  if (!options.invitation) {
    if (holds || own == nullptr || !options.join.empty()) return absl::OkStatus();
    return MakeError(v1::INVALID, StrCat(options.data_dir, " has an identity of cluster ",
                                         own->subject().cluster_uuid,
                                         " but no metadata: finish joining with --join, or remove "
                                         "identity.pem to create a new cluster"));
  }
  // Compare the CA, not the cluster: a restored cluster has a new CA, and every master must join
  // again.
  if (own != nullptr && own->subject().role == v1::ROLE_MASTER &&
      KeyHash(own->authority()).value_or("") == options.invitation->authority) {
    LOG(INFO) << "the invitation (--join) is not needed: " << options.data_dir
              << "/identity.pem already has an identity of the inviting cluster";
    return absl::OkStatus();
  }
  if (!holds) return JoinWithEmptyDirectory(options, identity);

  const std::string cluster =
      own != nullptr ? own->subject().cluster_uuid : ReadClusterUuid(files, options.data_dir);
  APPENDFS_ASSIGN_OR_RETURN(const bool is_member, HasConsensusLog(files, options.data_dir));
  if (!is_member) return CheckInvitationIsLeftOver(options, cluster);
  // If the CA was rotated after the invitation was created, joining fails, but the existing
  // identity is sufficient.
  const bool can_do_without = own != nullptr;
  absl::Status taken = RedeemInvitation(*options.invitation, cluster, identity, !can_do_without);
  if (taken.ok() || !can_do_without) return taken;
  LOG(WARNING) << "cannot use the invitation (--join), continuing with the existing identity: "
               << taken.message();
  return absl::OkStatus();
}

}  // namespace appendfs
