// The master's on-disk format. There is one RocksDB column family per table of kv.h. Values are
// messages of proto/meta_log.proto. Numbers in keys are unsigned, big-endian so that keys sort
// numerically, and 64 bits unless noted.
//
//   family       key                          value
//   -----------  ---------------------------  ------------------------------------
//   inodes       inode                        InodeRecord
//   dentries     parent inode | name          DentryRecord       (name: 1-255 bytes)
//   chunks       inode | index (32 bits)      ChunkRecord
//   handles      handle                       HandleRecord       (→ chunks)
//   orphans      inode                        empty, or its TrashRecord   (unlinked, still open),
//                                             or a HandleRecord with the next index to purge
//   garbage      handle                       GarbageRecord      (to delete on chunkservers)
//   sessions     client                       SessionRecord
//   servers      server                       ServerRecord
//   results      client | mutation sequence   MetaResult
//   meta         name of a setting, in ASCII  see below
//   xattrs       inode | name                 the value's bytes  (name: 6-255 bytes)
//   trash        expiry time in ns | inode    TrashRecord        (unlinked, can be restored)
//   quotas       quota                        QuotaRecord        (an id that no inode has)
//   quota_walks  quota | directory            the directory's last entry charged to the quota
//
// Listing a directory is one prefix scan of dentries by its inode, in byte order of the names.
// Listing a file's chunks is one prefix scan of chunks by its inode.
//
//   meta key         value
//   ---------------  ------------------------------------------------------------
//   format_version   number: the cluster version (kFormatVersion)
//   cluster_uuid     text, 36 characters, generated at the first start
//   applied_index    number: index of the last operation applied
//   incarnation      number: increases each time a master becomes the leader
//   next_inode       number: the next inode to allocate (the root, 1, exists from the first
//                    start). Likewise:
//   next_handle      number
//   next_client      number
//   next_server      number
//   inode_count      number: inodes in use, including orphans and the trash
//   trash_keep       number: seconds that removed files stay in the trash; absent: no trash
//   trash_time       number: the trash clock (master/jobs/trash_clock.h) in ns since the epoch,
//                    saved for the next leader; absent: never saved
//   fleet_settings   FleetSettings; absent: all defaults
//   lost_writes      number: how often a chunkserver was found to have lost writes; absent: 0
//   setting.NAME     number: a value set by an operator or at cluster creation; absent: not set
//   first_setting.NAME
//                    number: the value of setting.NAME that the cluster was created with, which
//                    a reset of the setting restores; absent: a reset deletes setting.NAME
//   log_place        two numbers, index and term: the last Raft entry applied to the tables;
//                    absent on a standalone master
//   masters          MasterList (proto/masters.proto). A standalone master that was replicated
//                    or restored keeps a list without members, for its generation
//   authority        AuthorityRecord (proto/security.proto); absent: the cluster was never closed
//   must_close       empty: marks a closed cluster without a CA, because it is new or restored
//                    from a backup; the CA is created before any request is served
//   next_identity    number: the next id for an identity or an invitation; absent: 1
//   identity.N       IdentityRecord, including revoked identities
//   forgotten_identities
//                    number: every lower number without an identity.N is revoked; absent: no
//                    record of a revoked identity has been deleted
//   invitation.N     InvitationRecord
//   grant_keys       GrantKeys; absent: there has never been a guest
//   host_clock       number: the milliseconds for which the cluster has had a leader while a host
//                    that may retire was stopped
//   retained_time    number: the milliseconds for which the cluster has had a leader since a
//                    directory was first retained or a file sealed; absent: neither happened
//   expiry           empty: some directory may have an expiry rule; absent: none has
//   archive          ArchiveRecord; absent: the cluster has never written to a bucket
//   archive_data     number: when data that is not in the bucket last came under an archive rule,
//                    in ns since the epoch; absent: there has never been a rule
//   archive_damage   ArchiveDamageRecord; absent: no damage in the bucket is unresolved
//   archive_removals number: how many archived files clients have removed; absent: 0
//   rotation         empty: there has been a rotation rule or a rotation
//   log.N            number: the current file of the rotated log with the id N, a binary number;
//                    deleted with that file
//   reader_tables    ReaderTablesRecord, which says whether the next five kinds of rows are valid.
//                    D is a directory and L a log; they and all other numbers here are binary
//   index.DnNAME     DentryRecord: an entry of D, unless it is a rotated file with a time stamp
//   index.DlLONAME   IndexedFileRecord: a file of the log L. O is the complement of its offset
//   index.DaTNAME    empty: a rotated file with a time stamp, by the second T of its last append
//   lost.DS          LostName with the sequence S
//   lost_slot.N      the key of a lost name, which is deleted when the slot is used again
//   late.LO          LateRangesRecord: what was noted while the file at the offset O was current;
//                    only before the cluster version 12
//   dormant          empty: there has been a row of the next kind
//   dormant.LC       DormantRecord: the last batches of the client C in the log L
//   merged.H         MergeChunksOp with only `parts`: the chunks that were merged into chunk H, and
//                    may still be kept as garbage
//   incarnation.N    IncarnationRecord; N is a binary number, as in other keys. Absent for
//                    incarnations of releases before wire version 8
//   quarantine_clock number: see NoteQuarantineOp; absent: 0
//   quarantine.H     number: the quarantine clock when chunk H, a binary number, was quarantined
//
// Earlier releases may have left the keys `read_as`, `digests`, `locks_noted` and those of a
// setting `dormant-spools`, which have no meaning.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/ids.h"
#include "master/tables/log_position.h"

namespace appendfs::layout {

// The cluster version. A master refuses tables with a higher one, and reads all lower ones. The
// leader keeps the version of the previous release until all servers run this one
// (master/jobs/cluster_version.h). Whatever that release would misread must wait for
// kFormatVersion.
inline constexpr uint64_t kFormatVersion = 12;
inline constexpr uint64_t kPreviousFormatVersion = 11;

inline constexpr std::string_view kFormatVersionKey = "format_version";
inline constexpr std::string_view kClusterUuidKey = "cluster_uuid";
inline constexpr std::string_view kAppliedIndexKey = "applied_index";
inline constexpr std::string_view kIncarnationKey = "incarnation";
inline constexpr std::string_view kNextInodeKey = "next_inode";
inline constexpr std::string_view kNextHandleKey = "next_handle";
inline constexpr std::string_view kNextClientKey = "next_client";
inline constexpr std::string_view kNextServerKey = "next_server";
inline constexpr std::string_view kInodeCountKey = "inode_count";
inline constexpr std::string_view kTrashKeepKey = "trash_keep";
// The saved time of the trash clock (master/jobs/trash_clock.h).
inline constexpr std::string_view kTrashTimeKey = "trash_time";
inline constexpr std::string_view kFleetSettingsKey = "fleet_settings";
inline constexpr std::string_view kSettingPrefix = "setting.";
// The value of a setting that the cluster was created with, if it differs from the setting's
// default.
inline constexpr std::string_view kFirstSettingPrefix = "first_setting.";
inline constexpr std::string_view kLogPositionKey = "log_place";
inline constexpr std::string_view kMastersKey = "masters";
inline constexpr std::string_view kAuthorityKey = "authority";
inline constexpr std::string_view kMustCloseKey = "must_close";
inline constexpr std::string_view kNextIdentityKey = "next_identity";
inline constexpr std::string_view kIdentityPrefix = "identity.";
inline constexpr std::string_view kForgottenIdentitiesKey = "forgotten_identities";
inline constexpr std::string_view kInvitationPrefix = "invitation.";
inline constexpr std::string_view kGrantKeysKey = "grant_keys";
inline constexpr std::string_view kRetainedTimeKey = "retained_time";
inline constexpr std::string_view kHostClockKey = "host_clock";
inline constexpr std::string_view kExpiryKey = "expiry";
inline constexpr std::string_view kArchiveKey = "archive";
inline constexpr std::string_view kArchiveDataKey = "archive_data";
inline constexpr std::string_view kArchiveDamageKey = "archive_damage";
inline constexpr std::string_view kArchiveRemovalsKey = "archive_removals";
inline constexpr std::string_view kRotationKey = "rotation";
inline constexpr std::string_view kReaderTablesKey = "reader_tables";
inline constexpr std::string_view kLogIndexPrefix = "index.";
inline constexpr std::string_view kLostNamePrefix = "lost.";
inline constexpr std::string_view kLostSlotPrefix = "lost_slot.";
inline constexpr std::string_view kLatePrefix = "late.";
inline constexpr std::string_view kDormantKey = "dormant";
inline constexpr std::string_view kDormantPrefix = "dormant.";

// Encodes a number for a key, or for a value of the meta table: 8 bytes, big-endian.
std::string EncodeNumber(uint64_t number);
// Reverses EncodeNumber(). Returns nullopt unless `bytes` has exactly 8 bytes.
std::optional<uint64_t> DecodeNumber(std::string_view bytes);

// Returns the key of the tables that are indexed by one id: inodes, handles, orphans, garbage,
// sessions and servers. It is also the prefix of the composite keys that start with that id.
template <class Tag>
std::string IdKey(StrongId<Tag> id) {
  return EncodeNumber(id.value());
}
template <class Id>
std::optional<Id> DecodeIdKey(std::string_view key) {
  std::optional<uint64_t> number = DecodeNumber(key);
  if (!number) return std::nullopt;
  return Id(*number);
}

std::string EncodeLogPosition(LogPosition position);
std::optional<LogPosition> DecodeLogPosition(std::string_view bytes);

// Returns the number in a text key such as "identity.7". `prefix` includes the dot.
std::optional<uint64_t> NumberIn(std::string_view key, std::string_view prefix);

std::string DentryKey(InodeId parent, std::string_view name);
// Returns the name in a dentry's key, as a view into `key`.
std::string_view DentryName(std::string_view key);

std::string XattrKey(InodeId inode, std::string_view name);
// Returns the name in an extended attribute's key, as a view into `key`.
std::string_view XattrName(std::string_view key);

std::string ChunkKey(InodeId inode, uint32_t index);

// Returns the key in the meta table that maps a log to its current file.
std::string LogKey(InodeId log);

std::string ResultKey(ClientId client, uint64_t sequence);
std::optional<uint64_t> ResultSequence(std::string_view key);

std::string QuotaKey(uint64_t quota);
std::string QuotaWalkKey(uint64_t quota, InodeId directory);

std::string TrashKey(uint64_t until_ns, InodeId inode);
struct TrashKeyParts {
  uint64_t until_ns = 0;
  InodeId inode;
};
std::optional<TrashKeyParts> DecodeTrashKey(std::string_view key);

}  // namespace appendfs::layout
