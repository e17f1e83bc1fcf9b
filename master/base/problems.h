#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "common/ids.h"
#include "proto/admin.pb.h"

// The problems that `admin status` reports. The cluster's health is derived from them.
namespace appendfs::problems {

struct Kind {
  // Scripts rely on the name. docs/operations/troubleshooting.md explains each one.
  std::string_view name;
  v1::Problem::Severity severity;
  std::string_view command;  // the arguments of a read-only appendfs command that shows more
};

// Leaves the health `ok`, so that a rolling upgrade that waits for that continues.
inline constexpr v1::Problem::Severity kNotice = v1::Problem::SEVERITY_UNSPECIFIED;
inline constexpr v1::Problem::Severity kDegraded = v1::Problem::DEGRADED;
inline constexpr v1::Problem::Severity kCritical = v1::Problem::CRITICAL;

inline constexpr Kind kNoNewChunks{"no-new-chunks", kCritical, "admin servers"};
inline constexpr Kind kServerStarting{"server-starting", kDegraded, "admin servers"};
inline constexpr Kind kServerInMaintenance{"server-in-maintenance", kDegraded, "admin servers"};
inline constexpr Kind kServerDown{"server-down", kDegraded, "admin events --kind server-lost"};
inline constexpr Kind kServerWithoutIdentity{"server-without-identity", kDegraded,
                                             "admin identities"};
inline constexpr Kind kServerCutOff{"server-cut-off", kDegraded, "admin events --kind server-lost"};
inline constexpr Kind kServerUnreachable{"server-unreachable", kDegraded,
                                         "admin events --kind server-unreachable"};
inline constexpr Kind kServerSlow{"server-slow", kDegraded, "admin events --kind server-slow"};
inline constexpr Kind kServerFull{"server-full", kDegraded, "admin disks"};
inline constexpr Kind kSpaceLow{"space-low", kDegraded, "admin disks"};
inline constexpr Kind kServerCloned{"server-cloned", kDegraded,
                                    "admin events --kind server-cloned"};
inline constexpr Kind kWritesLost{"writes-lost", kDegraded, "admin events --kind recovery-stuck"};
inline constexpr Kind kDiskFailed{"disk-failed", kDegraded, "admin disks"};
inline constexpr Kind kTooFewServers{"too-few-servers", kDegraded, "admin servers"};
inline constexpr Kind kDomainsDisagree{"domains-disagree", kDegraded, "admin servers"};
inline constexpr Kind kLinkBroken{"link-broken", kDegraded, "admin events --kind link-broken"};
inline constexpr Kind kClockSkew{"clock-skew", kDegraded, "admin events --kind clock-skew"};

inline constexpr Kind kChunksUnavailable{"chunks-unavailable", kCritical, "admin fsck"};
inline constexpr Kind kChunksAtRisk{"chunks-at-risk", kDegraded, "admin repair"};
inline constexpr Kind kChunksUnderReplicated{"chunks-under-replicated", kDegraded, "admin repair"};
inline constexpr Kind kChunksRecovering{"chunks-recovering", kDegraded, "admin events -n 20"};
inline constexpr Kind kRecoveriesStuck{"recoveries-stuck", kCritical,
                                       "admin events --kind recovery-stuck"};
inline constexpr Kind kChunksMisplaced{"chunks-misplaced", kDegraded, "admin repair"};
inline constexpr Kind kReplicasDamaged{"replicas-damaged", kDegraded, "admin scrub"};

inline constexpr Kind kSafeMode{"safe-mode", kDegraded, "admin safe-mode"};
inline constexpr Kind kQuorumAtRisk{"quorum-at-risk", kDegraded, "admin masters"};
inline constexpr Kind kMasterDown{"master-down", kDegraded, "admin masters"};
inline constexpr Kind kMasterRefused{"master-refused", kDegraded, "admin events -n 20"};
inline constexpr Kind kMasterBehind{"master-behind", kDegraded, "admin events -n 20"};
inline constexpr Kind kEvenMasters{"even-masters", kDegraded, "admin masters"};
inline constexpr Kind kMastersDisagree{"masters-disagree", kDegraded, "admin masters"};
inline constexpr Kind kMasterDiskLow{"master-disk-low", kDegraded, "admin masters"};
inline constexpr Kind kFollowerDiskFull{"follower-disk-full", kDegraded, "admin masters"};
inline constexpr Kind kMasterDiskFull{"master-disk-full", kCritical,
                                      "admin events --kind master-disk-full"};
inline constexpr Kind kMetadataRolledBack{"metadata-rolled-back", kCritical,
                                          "admin events --kind metadata-rolled-back"};
inline constexpr Kind kMetadataMissing{"metadata-missing", kCritical,
                                       "admin events --kind server-refused"};
inline constexpr Kind kMetadataDamaged{"metadata-damaged", kCritical, "admin masters"};
inline constexpr Kind kMasterDamaged{"master-damaged", kDegraded, "admin masters"};
inline constexpr Kind kMetadataRestored{"metadata-restored", kDegraded, "admin restored"};

inline constexpr Kind kCredentials{"credentials", kDegraded, "admin events -n 20"};
inline constexpr Kind kUnsafeGuests{"unsafe-guests", kNotice, "admin identities"};
inline constexpr Kind kQuotaUsedUp{"quota-used-up", kDegraded, "quota ls"};
inline constexpr Kind kSpoolsStuck{"spools-stuck", kDegraded, "admin sessions --undelivered"};
inline constexpr Kind kSpoolsSilent{"spools-silent", kDegraded, "admin sessions --undelivered"};
inline constexpr Kind kExpiry{"expiry", kDegraded, "expire"};
inline constexpr Kind kRotation{"rotation", kDegraded, "rotate"};
inline constexpr Kind kArchive{"archive", kDegraded, "archive status"};
inline constexpr Kind kArchiveLifecycle{"archive-lifecycle", kDegraded, "archive status"};
inline constexpr Kind kColdDataAtRisk{"cold-data-at-risk", kCritical, "archive status"};
inline constexpr Kind kArchiveLostData{"archive-lost-data", kCritical, "archive status"};

// Returns a problem of this kind. `text` is one line in the form "cause: remedy".
v1::Problem Make(const Kind& kind, std::string text, ServerId server = {});

inline bool Is(const v1::Problem& problem, const Kind& kind) { return problem.kind() == kind.name; }

inline void Add(v1::GetStatusResponse& status, const Kind& kind, std::string text,
                ServerId server = {}) {
  *status.add_problems() = Make(kind, std::move(text), server);
}

// Sets `health` and `reasons` from the problems. Call it after the last change to them.
void DeriveHealth(v1::GetStatusResponse& status);

}  // namespace appendfs::problems
