#pragma once

#include <memory>

#include "common/lease/leases.h"
#include "master/calls/leader_context.h"

namespace grpc {
class Service;
}  // namespace grpc

namespace appendfs {

class EventLog;
class Identities;
class Locks;
class MembershipAdmin;
class Settings;
class Trash;

// Factories for the master's gRPC services, each implemented in NAME_service.cc. The arguments must
// outlive the service. Reads are served only while this master is the leader.

// --- for chunkservers ------------------------------------------------------------------

// Handles registrations, chunk reports and heartbeats.
std::unique_ptr<grpc::Service> MakeRegistryService(const LeaderContext& leader_context,
                                                   Settings& settings);

// --- for mounts -------------------------------------------------------------------------

std::unique_ptr<grpc::Service> MakeLockService(const LeaderContext& leader_context, Locks& locks);

// --- for operators -----------------------------------------------------------------------

// Serves the cluster status, the server list, file inspection and force-seal. Requests that must
// query chunkservers run on a dedicated thread.
std::unique_ptr<grpc::Service> MakeAdminService(const LeaderContext& leader_context);
// Manages the backups of the metadata in a bucket.
std::unique_ptr<grpc::Service> MakeArchiveService(const LeaderContext& leader_context,
                                                  Archiver& archiver);
std::unique_ptr<grpc::Service> MakeArchiveAccessService(const LeaderContext& leader_context,
                                                        Archiver& archiver);
// Serves one backup at a time, without blocking other requests.
std::unique_ptr<grpc::Service> MakeBackupService(const LeaderContext& leader_context);
std::unique_ptr<grpc::Service> MakeEventsService(const EventLog& events);
std::unique_ptr<grpc::Service> MakeFleetService(const LeaderContext& leader_context);
// Lists the files of a subtree with the replica states that the chunkservers report. Waits for them
// on a dedicated thread.
std::unique_ptr<grpc::Service> MakeFsckService(const LeaderContext& leader_context);
// Manages the identities and invitations of a closed cluster.
std::unique_ptr<grpc::Service> MakeIdentitiesService(const LeaderContext& leader_context,
                                                     Identities& identities);
// Manages the compression policies of directories.
std::unique_ptr<grpc::Service> MakeCompressionService(const LeaderContext& leader_context);
// Manages expiry rules. Scans directories for previews on a dedicated thread.
std::unique_ptr<grpc::Service> MakeExpiryService(const LeaderContext& leader_context);

// Manages rotation rules, and rotates single files. Works on a dedicated thread.
std::unique_ptr<grpc::Service> MakeRotationService(const LeaderContext& leader_context);
// Manages retention (WORM) policies and seals files.
std::unique_ptr<grpc::Service> MakeRetentionService(const LeaderContext& leader_context,
                                                    InodeLeases& leases);
// Manages membership. Runs on followers as well as on the leader.
std::unique_ptr<grpc::Service> MakeMastersService(MembershipAdmin& masters);
std::unique_ptr<grpc::Service> MakePressureService(const LeaderContext& leader_context);
std::unique_ptr<grpc::Service> MakeQuotaService(const LeaderContext& leader_context);
// Lists connected clients and spools, and ends spools.
std::unique_ptr<grpc::Service> MakeSessionsService(const LeaderContext& leader_context);
std::unique_ptr<grpc::Service> MakeSettingsService(const LeaderContext& leader_context,
                                                   Settings& settings);
// Lists, restores and purges removed files. A restore invalidates the caches of mounts before it
// replies.
std::unique_ptr<grpc::Service> MakeTrashService(const LeaderContext& leader_context, Trash& trash,
                                                InodeLeases& watches);

}  // namespace appendfs
