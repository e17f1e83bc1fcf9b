// What the master keeps on disk. One RocksDB column family per table of kv.h;
// values are messages of proto/meta_log.proto; numbers in keys are unsigned,
// 64 bits unless said otherwise, big-endian, so that keys sort as numbers do.
//
//   family     key                              value
//   ---------  -------------------------------  ------------------------------------
//   inodes     inode                            InodeRecord
//   dentries   parent inode | name              DentryRecord       (name: 1-255 bytes)
//   chunks     inode | index (32 bits)          ChunkRecord
//   handles    handle                           HandleRecord       (→ chunks)
//   orphans    inode                            empty, or its TrashRecord   (no name, still open)
//   garbage    handle                           GarbageRecord      (to delete on servers)
//   sessions   client                           SessionRecord
//   servers    server                           ServerRecord
//   results    client | mutation sequence       MetaResult
//   meta       name of a setting, in ASCII      see below
//   xattrs     inode | name                     the value's bytes  (name: 6-255 bytes)
//   trash      kept until, ns | inode           TrashRecord        (no name, can be restored)
//   quotas     quota                            QuotaRecord        (a number that no inode has)
//   quota_walks  quota | directory              the last name in it that has been charged to the
//   quota
//
// A directory is one prefix scan of dentries by its inode, in the order of the
// names' bytes; a file's plan is one prefix scan of chunks by its inode.
//
//   meta key         value
//   ---------------  ------------------------------------------------------------
//   format_version   number: kFormatOfOneMaster, or kFormatOfSeveral while there are several;
//                    kFormatWithAuthority in both cases, while there is an authority;
//                    kFormatWithRetention in all cases, once something was retained, and
//                    kFormatWithDigests once it is known by its SHA-256
//   cluster_uuid     text, 36 characters, made at the first start
//   applied_index    number: index of the last operation applied
//   incarnation      number: rises each time a master begins to lead
//   next_inode       number: the next inode to give out (the root, 1, is there from
//                    the first start), and so on:
//   next_handle      number
//   next_client      number
//   next_server      number
//   inode_count      number: inodes in use, orphans and the trash included
//   trash_keep       number: seconds that removed files are kept; absent: they are not
//   fleet_settings   FleetSettings; absent: none was changed
//   setting.NAME     number: what an operator has set; absent: nothing
//   log_place        two numbers, index and term: of several masters, the last entry of their log
//                    that is in the tables; absent: a master alone
//   masters          MasterList (proto/masters.proto). A master alone that was one of several, or
//                    restored, keeps one that names nobody, for its generation
//   authority        AuthorityRecord (proto/security.proto); absent: the cluster was never closed
//   must_close       empty: a closed cluster that has no authority yet, as it is new or came from a
//                    backup; it gets one before it serves anybody
//   next_identity    number, also of invitations; absent: 1
//   identity.N       IdentityRecord, also of those that have been ended
//   invitation.N     InvitationRecord
//   grant_keys       GrantKeys; absent: there never was a guest
//   retained_time    number: the milliseconds for which masters have led, since a directory was
//                    first retained or a file sealed; absent: none ever was
//   digests          empty: some chunks have a SHA-256; absent: none ever had
//   incarnation.N    IncarnationRecord; N is a binary number, as in other keys. Absent for
//                    incarnations of releases before wire version 8
//   quarantine_clock number: see NoteQuarantineOp; absent: 0
//   quarantine.H     number: the quarantine clock when chunk H, a binary number, was quarantined
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/ids.h"
#include "master/tables/log_place.h"

namespace appendfs::layout {

// Raised when an older master could misread the tables. A master refuses
// tables that are newer than itself.
inline constexpr uint64_t kFormatVersion = 5;
// Of a master alone. What one of several has on disk is whole only together with their log.
inline constexpr uint64_t kFormatOfOneMaster = 1, kFormatOfSeveral = 2;
// Who does not know of identities would let everybody in.
inline constexpr uint64_t kFormatWithAuthority = 3;
// Who does not know of retention would remove what is kept.
inline constexpr uint64_t kFormatWithRetention = 4;
// Who does not know of SHA-256 would lose them, and could not go on with the masters' log.
inline constexpr uint64_t kFormatWithDigests = 5;

inline constexpr std::string_view kFormatVersionKey = "format_version";
inline constexpr std::string_view kClusterUuidKey = "cluster_uuid";
inline constexpr std::string_view kAppliedIndexKey = "applied_index";
inline constexpr std::string_view kIncarnationKey = "incarnation";
// The latest incarnation whose release says in the tables who locks files.
inline constexpr std::string_view kLocksNotedKey = "locks_noted";
inline constexpr std::string_view kNextInodeKey = "next_inode";
inline constexpr std::string_view kNextHandleKey = "next_handle";
inline constexpr std::string_view kNextClientKey = "next_client";
inline constexpr std::string_view kNextServerKey = "next_server";
inline constexpr std::string_view kInodeCountKey = "inode_count";
inline constexpr std::string_view kTrashKeepKey = "trash_keep";
inline constexpr std::string_view kTrashTimeKey = "trash_time";  // see trash_clock.h
inline constexpr std::string_view kFleetSettingsKey = "fleet_settings";
inline constexpr std::string_view kSettingPrefix = "setting.";
// What the cluster began with, if that is not what a setting has by default.
inline constexpr std::string_view kFirstSettingPrefix = "first_setting.";
inline constexpr std::string_view kLogPlaceKey = "log_place";
inline constexpr std::string_view kMastersKey = "masters";
inline constexpr std::string_view kAuthorityKey = "authority";
inline constexpr std::string_view kMustCloseKey = "must_close";
inline constexpr std::string_view kNextIdentityKey = "next_identity";
inline constexpr std::string_view kIdentityPrefix = "identity.";
inline constexpr std::string_view kInvitationPrefix = "invitation.";
inline constexpr std::string_view kGrantKeysKey = "grant_keys";
inline constexpr std::string_view kRetainedTimeKey = "retained_time";
inline constexpr std::string_view kDigestsKey = "digests";

// Numbers, in keys and as values of the meta table: 8 bytes, big-endian.
std::string EncodeNumber(uint64_t number);
std::optional<uint64_t> DecodeNumber(std::string_view bytes);  // exactly 8 bytes

// One id: inodes, handles, orphans, garbage, sessions, servers; also the
// prefix of everything below that starts with one.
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

std::string EncodeLogPlace(LogPlace place);
std::optional<LogPlace> DecodeLogPlace(std::string_view bytes);

// The number in a text key, "identity.7"; `prefix` ends with the dot.
std::optional<uint64_t> NumberIn(std::string_view key, std::string_view prefix);

std::string DentryKey(InodeId parent, std::string_view name);
// The name in a dentry's key; a view of `key`.
std::string_view DentryName(std::string_view key);

std::string XattrKey(InodeId inode, std::string_view name);
// The name in an extended attribute's key; a view of `key`.
std::string_view XattrName(std::string_view key);

std::string ChunkKey(InodeId inode, uint32_t index);

std::string ResultKey(ClientId client, uint64_t sequence);
std::optional<uint64_t> ResultSequence(std::string_view key);

std::string QuotaKey(uint64_t quota);
std::string QuotaWalkKey(uint64_t quota, InodeId directory);

std::string TrashKey(uint64_t until_ns, InodeId inode);
struct TrashPlace {
  uint64_t until_ns = 0;
  InodeId inode;
};
std::optional<TrashPlace> DecodeTrashKey(std::string_view key);

}  // namespace appendfs::layout
