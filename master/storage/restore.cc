#include "master/storage/restore.h"

#include <algorithm>

#include "master/state/chunk_objects.h"
#include "master/state/format.h"
#include "master/state/grant_key_table.h"
#include "master/state/identity_table.h"
#include "master/storage/backup_file.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "master/tables/restore_keys.h"
#include "master/tables/table_names.h"

namespace appendfs {
namespace {

// How far a restore advances each id counter: more ids than any cluster allocates between a backup
// and the loss of its master, yet few enough for a million restores.
constexpr uint64_t kIdSkip = 1ull << 32;
// A smaller skip for server and identity ids, which operators have to type.
constexpr uint64_t kShortIdSkip = 1000;
constexpr uint64_t kEpochSkip = 1 << 20;
// An upper bound on the chunk handles that were reserved but not yet used at backup time.
constexpr uint64_t kMaxReservedHandles = 1 << 20;

// A restore may be repeated after the restored master has served, and the backup knows nothing of
// that master. So ids and epochs also advance with the clock, faster than a cluster uses them.
struct ClockSkip {
  uint64_t ids = 0, epochs = 0;
};

// The numbers in the backup already include the time up to the `previous` restore, if any.
ClockSkip ClockSkipSince(const v1::RestoreRecord& previous, uint64_t now_ns) {
  // Ids stay exact in JSON (53 bits). Epochs must stay below kLastEpoch, which fences orphaned
  // chunks, and which the seconds since 1970 exceed in 2038.
  constexpr uint64_t kStartOf2025Ns = 1'735'689'600ull * 1'000'000'000;
  constexpr uint64_t kMaxClockNs = 3'500'000'000ull * 1'000'000'000;
  const uint64_t until_ns = std::min(now_ns, kMaxClockNs);
  const uint64_t elapsed_ns = until_ns - std::min(until_ns, previous.restored_ns());
  const uint64_t since_2025_ns = until_ns - std::min(until_ns, kStartOf2025Ns);
  return {.ids = elapsed_ns / 1000, .epochs = std::min(elapsed_ns, since_2025_ns) / 1'000'000'000};
}

// Verifies the whole backup, and returns its record of an earlier restore, or an empty one.
absl::StatusOr<v1::RestoreRecord> VerifyAndFindPreviousRestore(const BackupSource& read) {
  v1::RestoreRecord previous;
  const auto visit = [&previous](const v1::BackupFrame& frame) -> absl::Status {
    APPENDFS_ASSIGN_OR_RETURN(const Table table, TableNamed(frame.table()));
    for (int i = 0; table == Table::kMeta && i < frame.keys_size(); ++i)
      if (frame.keys(i) == kRestoredKey && !previous.ParseFromString(frame.values(i)))
        return MakeError(v1::INPUT_OUTPUT, "the backup has a restore record that does not parse");
    return absl::OkStatus();
  };
  APPENDFS_RETURN_IF_ERROR(read(visit).status());
  return previous;
}

// Marks an unsealed chunk record for recovery, because the chunk may have grown, been reopened or
// been sealed since the backup. The new epoch is above any that its replicas can have promised, and
// recovery adopts the replicas' state.
absl::StatusOr<std::string> ToRecover(const std::string& value, ClockSkip skip) {
  v1::ChunkRecord record;
  if (!record.ParseFromString(value))
    return MakeError(v1::INPUT_OUTPUT, "the backup has a chunk that does not parse");
  v1::Chunk& chunk = *record.mutable_chunk();
  if (chunk.tier() == v1::TIER_COLD) {
    // The chunk may have been recalled since, and its objects deleted. Any replicas stay until the
    // objects have been read back again.
    chunk.set_tier(v1::TIER_ARCHIVED);
    return record.SerializeAsString();
  }
  if (chunk.state() == v1::SEALED) {
    if (record.objects().empty() || !IsFullyArchived(record) || FirstDamagedObject(record))
      return value;
    // A chunk that was sealed after its upload is still local, but may have become cold since.
    chunk.set_tier(v1::TIER_ARCHIVED);
    return record.SerializeAsString();
  }
  record.set_is_from_backup(!record.objects().empty());
  record.clear_has_final_objects();  // of an earlier restore
  chunk.set_state(v1::RECOVERING);
  chunk.set_epoch(chunk.epoch() + kEpochSkip + skip.epochs);
  chunk.clear_length();
  chunk.clear_crc32c();
  chunk.clear_primary_id();
  return record.SerializeAsString();
}

// A restore keeps these sessions, so that chunks still deduplicate the batches that were in flight,
// and the leader names the hosts that do not return.
bool IsSpoolSession(const std::string& value) {
  v1::SessionRecord record;
  return record.ParseFromString(value) && record.spool();
}

absl::Status SkipIdsAhead(KeyValueTransaction& tables, ClockSkip skip) {
  for (std::string_view key :
       {layout::kNextInodeKey, layout::kNextHandleKey, layout::kNextClientKey})
    APPENDFS_RETURN_IF_ERROR(TakeNumbers(tables, key, kIdSkip + skip.ids).status());
  // The generation orders these across restores.
  for (std::string_view key : {layout::kAppliedIndexKey, layout::kIncarnationKey})
    APPENDFS_RETURN_IF_ERROR(TakeNumbers(tables, key, kIdSkip).status());
  APPENDFS_ASSIGN_OR_RETURN(const auto identities,
                            tables.Get(Table::kMeta, layout::kNextIdentityKey));
  if (identities)
    APPENDFS_RETURN_IF_ERROR(TakeNumbers(tables, layout::kNextIdentityKey, kShortIdSkip).status());
  return TakeNumbers(tables, layout::kNextServerKey, kShortIdSkip).status();
}

// The generation follows the wall clock, so that it also exceeds that of an earlier restore from
// the same backup.
absl::Status RaiseGeneration(KeyValueTransaction& tables, uint64_t now_ns) {
  APPENDFS_ASSIGN_OR_RETURN(v1::MasterList masters, GetMasters(tables));
  masters.set_generation(std::max(masters.generation() + 1, now_ns / 1'000'000'000));
  PutRecord(tables, Table::kMeta, layout::kMastersKey, masters);
  return absl::OkStatus();
}

// Raises the security state number and adds a grant key. Peers follow the newest state that they
// have seen, and chunkservers the newest grant key, and those may come from a lost master.
absl::Status RaiseSecurityState(KeyValueTransaction& tables, uint64_t now_ns) {
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::AuthorityRecord> authority, FindAuthority(tables));
  if (!authority) return absl::OkStatus();
  authority->set_state_number(std::max(authority->state_number() + 1, now_ns / 1'000'000'000));
  PutRecord(tables, Table::kMeta, layout::kAuthorityKey, *authority);
  APPENDFS_ASSIGN_OR_RETURN(const v1::GrantKeys grants, ReadGrantKeys(tables));
  if (grants.keys().empty()) return absl::OkStatus();
  return AddGrantKey(tables, now_ns, PreviousGrantKey::kRevoke);
}

// Records the range of identity numbers that a lost master may have issued, so that they are
// refused. Some may have been revoked there, and an unknown identity cannot be revoked here. Call
// it before SkipIdsAhead().
absl::Status RecordLostIdentities(const KeyValueReader& tables, v1::RestoreRecord& record) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::AuthorityRecord> authority,
                            FindAuthority(tables));
  if (!authority) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t next, GetNumber(tables, layout::kNextIdentityKey));
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::RestoreRecord> before,
                            GetRecord<v1::RestoreRecord>(tables, Table::kMeta, kRestoredKey));
  const bool is_first = !before || before->identities_below() == 0;
  record.set_identities_from(is_first ? next : before->identities_from());
  record.set_identities_below(next + kShortIdSkip);
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckEmptyForRestore(const KeyValueReader& tables) {
  for (int i = 0; i < kTableCount; ++i) {
    bool empty = true;
    APPENDFS_RETURN_IF_ERROR(
        tables.Scan(static_cast<Table>(i), "", "", [&](std::string_view, std::string_view) {
          empty = false;
          return false;
        }));
    if (!empty)
      return MakeError(v1::INVALID,
                       "the data directory already holds metadata: a backup can be restored only "
                       "into an empty directory; move the old one aside");
  }
  return absl::OkStatus();
}

absl::StatusOr<v1::BackupHead> RestoreBackup(FileSystem& files, const std::string& path,
                                             DurableTables& tables, uint64_t now_ns) {
  const auto read = [&](const BackupParser::Visit& visit) {
    return ReadBackup(files, path, visit);
  };
  return RestoreBackup(path, read, tables, now_ns);
}

absl::StatusOr<v1::BackupHead> RestoreBackup(const std::string& name, const BackupSource& read,
                                             DurableTables& tables, uint64_t now_ns,
                                             const RestoreStep& last_step) {
  APPENDFS_RETURN_IF_ERROR(CheckEmptyForRestore(tables));
  APPENDFS_ASSIGN_OR_RETURN(const v1::RestoreRecord previous, VerifyAndFindPreviousRestore(read));
  const ClockSkip skip = ClockSkipSince(previous, now_ns);

  Overlay begin(&tables);
  begin.Put(Table::kMeta, kRestoringKey, name);
  APPENDFS_RETURN_IF_ERROR(tables.Commit(begin));
  // The meta table is written in the last commit, because tables without it are refused.
  Overlay settings(&tables);
  auto take = [&](const v1::BackupFrame& frame) -> absl::Status {
    APPENDFS_ASSIGN_OR_RETURN(Table table, TableNamed(frame.table()));
    if (table == Table::kResults) return absl::OkStatus();
    Overlay changes(&tables);
    for (int i = 0; i < frame.keys_size(); ++i) {
      std::string value = frame.values(i);
      if (table == Table::kSessions && !IsSpoolSession(value)) continue;
      if (table == Table::kChunks) {
        APPENDFS_ASSIGN_OR_RETURN(value, ToRecover(value, skip));
      }
      (table == Table::kMeta ? settings : changes).Put(table, frame.keys(i), value);
    }
    return changes.empty() ? absl::OkStatus() : tables.Commit(changes);
  };
  APPENDFS_ASSIGN_OR_RETURN(v1::BackupHead head, read(take));
  APPENDFS_ASSIGN_OR_RETURN(uint64_t next_handle, GetNumber(settings, layout::kNextHandleKey));
  v1::RestoreRecord record;
  APPENDFS_ASSIGN_OR_RETURN(uint64_t next_server, GetNumber(settings, layout::kNextServerKey));
  record.set_joined_from(next_server);
  record.set_joined_below(next_server + kShortIdSkip);
  APPENDFS_RETURN_IF_ERROR(RecordLostIdentities(settings, record));
  APPENDFS_RETURN_IF_ERROR(SkipIdsAhead(settings, skip));
  APPENDFS_RETURN_IF_ERROR(RaiseGeneration(settings, now_ns));
  APPENDFS_RETURN_IF_ERROR(RaiseSecurityState(settings, now_ns));
  record.set_restored_ns(now_ns);
  record.set_backup_made_ns(head.made_ns());
  // The operator may not have saved the orphaned chunks of the previous restore yet.
  record.set_unknown_from(previous.kept_below() != 0
                              ? previous.unknown_from()
                              : next_handle - std::min(next_handle, kMaxReservedHandles));
  APPENDFS_ASSIGN_OR_RETURN(next_handle, GetNumber(settings, layout::kNextHandleKey));
  record.set_kept_below(next_handle);
  PutRecord(settings, Table::kMeta, kRestoredKey, record);
  if (last_step) APPENDFS_RETURN_IF_ERROR(last_step(settings));
  settings.Delete(Table::kMeta, kRestoringKey);
  APPENDFS_RETURN_IF_ERROR(tables.Commit(settings));
  return head;
}

absl::Status ForgetUnknown(DurableTables& tables) {
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::RestoreRecord> record,
                            GetRecord<v1::RestoreRecord>(tables, Table::kMeta, kRestoredKey));
  if (!record || record->kept_below() == 0)
    return MakeError(v1::INVALID,
                     "nothing to do: no orphaned chunks are being kept after a restore");
  record->set_forgotten_below(record->kept_below());
  record->clear_kept_below();
  Overlay changes(&tables);
  PutRecord(changes, Table::kMeta, kRestoredKey, *record);
  return tables.Commit(changes);
}

}  // namespace appendfs
