#include "master/state/format.h"

#include <glog/logging.h>

#include <cstdio>
#include <optional>
#include <random>
#include <utility>
#include <vector>

#include "common/protocol.h"
#include "common/version.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "master/tables/restore_keys.h"

namespace appendfs {
namespace {

// Returns a random UUID (RFC 4122, version 4).
std::string MakeUuid() {
  std::random_device random;
  uint32_t words[4];
  for (uint32_t& word : words) word = random();
  words[1] = (words[1] & 0xffff0fff) | 0x4000;
  words[2] = (words[2] & 0x3fffffff) | 0x80000000;
  char text[37];
  std::snprintf(text, sizeof(text), "%08x-%04x-%04x-%04x-%04x%08x", words[0], words[1] >> 16,
                words[1] & 0xffff, words[2] >> 16, words[2] & 0xffff, words[3]);
  return text;
}

v1::InodeRecord MakeRoot(uint64_t now_ns) {
  v1::InodeRecord record;
  v1::Attributes& root = *record.mutable_attributes();
  root.set_inode(kRootInode.value());
  root.set_parent(kRootInode.value());
  root.set_type(v1::DIRECTORY);
  root.set_mode(0755);
  root.set_nlink(2);
  root.set_atime_ns(now_ns);
  root.set_mtime_ns(now_ns);
  root.set_ctime_ns(now_ns);
  return record;
}

}  // namespace

absl::StatusOr<bool> FormatIfEmpty(KeyValueTransaction& tables, uint64_t now_ns) {
  APPENDFS_ASSIGN_OR_RETURN(std::optional<std::string> version,
                            tables.Get(Table::kMeta, layout::kFormatVersionKey));
  if (version) return false;
  APPENDFS_ASSIGN_OR_RETURN(std::optional<std::string> backup,
                            tables.Get(Table::kMeta, kRestoringKey));
  if (backup)
    return MakeError(v1::INPUT_OUTPUT,
                     StrCat("the metadata is incomplete: the restore of ", *backup,
                            " was interrupted; restore it again into an empty directory"));
  PutNumber(tables, layout::kFormatVersionKey, layout::kPreviousFormatVersion);
  tables.Put(Table::kMeta, layout::kClusterUuidKey, MakeUuid());
  PutNumber(tables, layout::kAppliedIndexKey, 0);
  PutNumber(tables, layout::kIncarnationKey, 0);
  PutNumber(tables, layout::kNextInodeKey, kRootInode.Next().value());
  PutNumber(tables, layout::kNextHandleKey, 1);
  PutNumber(tables, layout::kNextClientKey, 1);
  PutNumber(tables, layout::kNextServerKey, 1);
  PutNumber(tables, layout::kInodeCountKey, 1);
  // A cluster without these keys is from before compression, and its operator has not asked for it.
  for (const std::string_view prefix : {layout::kSettingPrefix, layout::kFirstSettingPrefix})
    PutNumber(tables, StrCat(prefix, "compress"), 1);
  PutInode(tables, MakeRoot(now_ns));
  return true;
}

absl::StatusOr<v1::MasterList> GetMasters(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::MasterList> masters,
                            GetRecord<v1::MasterList>(tables, Table::kMeta, layout::kMastersKey));
  return std::move(masters).value_or(v1::MasterList());
}

absl::StatusOr<LogPosition> GetLogPosition(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<std::string> bytes,
                            tables.Get(Table::kMeta, layout::kLogPositionKey));
  if (!bytes) return LogPosition();
  const std::optional<LogPosition> position = layout::DecodeLogPosition(*bytes);
  if (!position)
    return MakeError(v1::INPUT_OUTPUT, "the metadata tables are damaged: log_place does not parse");
  return *position;
}

absl::Status FormatForReplicated(KeyValueTransaction& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const auto version,
                            tables.Get(Table::kMeta, layout::kFormatVersionKey));
  APPENDFS_ASSIGN_OR_RETURN(const auto uuid, tables.Get(Table::kMeta, layout::kClusterUuidKey));
  APPENDFS_ASSIGN_OR_RETURN(const auto position, tables.Get(Table::kMeta, layout::kLogPositionKey));
  // Every release takes tables with this version and nothing else for those of a joining master.
  constexpr uint64_t kFormatOfEmptyTables = 2;
  if (!version)
    PutNumber(tables, layout::kFormatVersionKey, kFormatOfEmptyTables);
  else if (uuid && !position)
    tables.Put(Table::kMeta, layout::kLogPositionKey,
               layout::EncodeLogPosition(kInitialLogPosition));
  return absl::OkStatus();
}

absl::Status FormatForStandalone(KeyValueTransaction& tables) {
  APPENDFS_ASSIGN_OR_RETURN(v1::MasterList masters, GetMasters(tables));
  if (masters.masters_size() > 0) {
    masters.clear_masters();
    PutRecord(tables, Table::kMeta, layout::kMastersKey, masters);
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<std::string> position,
                            tables.Get(Table::kMeta, layout::kLogPositionKey));
  if (position) tables.Delete(Table::kMeta, layout::kLogPositionKey);
  return absl::OkStatus();
}

absl::Status RaiseClusterVersion(KeyValueTransaction& tables, uint64_t version) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t before, GetNumber(tables, layout::kFormatVersionKey));
  if (before < version) PutNumber(tables, layout::kFormatVersionKey, version);
  return absl::OkStatus();
}

bool AllowsStamps(const KeyValueReader& tables) {
  return GetNumber(tables, layout::kFormatVersionKey).value_or(0) >= layout::kFormatVersion;
}

absl::Status CheckServerRelease(const KeyValueReader& tables, const v1::ProtocolVersion& protocol,
                                std::string_view server) {
  if (protocol.current() >= kCurrentProtocol) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t version, GetNumber(tables, layout::kFormatVersionKey));
  if (version < layout::kFormatVersion) return absl::OkStatus();
  const std::string why =
      StrCat(server, " runs AppendFS 0.6.0, but the cluster version has been raised to ", version,
             ": upgrade it to AppendFS ", ProgramVersion());
  LOG_EVERY_N(WARNING, 100) << why;
  return MakeError(v1::VERSION_MISMATCH, why);
}

absl::Status RemoveAuthority(KeyValueTransaction& tables) {
  APPENDFS_ASSIGN_OR_RETURN(
      const std::optional<v1::AuthorityRecord> authority,
      GetRecord<v1::AuthorityRecord>(tables, Table::kMeta, layout::kAuthorityKey));
  if (!authority) return absl::OkStatus();
  if (authority->refuses_open()) tables.Put(Table::kMeta, layout::kMustCloseKey, "");
  std::vector<std::string> keys{std::string(layout::kAuthorityKey),
                                std::string(layout::kGrantKeysKey),
                                std::string(layout::kForgottenIdentitiesKey)};
  for (std::string_view prefix : {layout::kIdentityPrefix, layout::kInvitationPrefix})
    APPENDFS_RETURN_IF_ERROR(
        tables.Scan(Table::kMeta, prefix, "", [&](std::string_view key, std::string_view) {
          keys.emplace_back(key);
          return true;
        }));
  for (const std::string& key : keys) tables.Delete(Table::kMeta, key);
  return absl::OkStatus();
}

absl::StatusOr<bool> MustClose(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<std::string> must_close,
                            tables.Get(Table::kMeta, layout::kMustCloseKey));
  return must_close.has_value();
}

absl::StatusOr<TablesId> ReadTablesId(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(uint64_t version, GetNumber(tables, layout::kFormatVersionKey));
  if (version > layout::kFormatVersion)
    return MakeError(v1::VERSION_MISMATCH,
                     StrCat("the metadata has format ", version, ", this program knows up to ",
                            layout::kFormatVersion, ": run the newer appendfs-master"));
  TablesId identity;
  APPENDFS_ASSIGN_OR_RETURN(std::optional<std::string> uuid,
                            tables.Get(Table::kMeta, layout::kClusterUuidKey));
  if (!uuid) return MakeError(v1::INPUT_OUTPUT, "the metadata tables are damaged: no cluster_uuid");
  identity.cluster_uuid = *std::move(uuid);
  APPENDFS_ASSIGN_OR_RETURN(identity.applied_index, GetNumber(tables, layout::kAppliedIndexKey));
  return identity;
}

}  // namespace appendfs
