#include "master/storage/backup_file.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <optional>
#include <set>

#include "common/security/subject.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"
#include "common/version.h"
#include "master/state/format.h"
#include "master/state/identity_table.h"
#include "master/state/log_index.h"
#include "master/tables/layout.h"
#include "master/tables/overlay.h"
#include "master/tables/records.h"
#include "master/tables/table_names.h"

namespace appendfs {
namespace {

static_assert(std::endian::native == std::endian::little);

constexpr std::string_view kMagic = "AFSBKUP1";
constexpr size_t kPieceBytes = 256 << 10;       // approximate size of the records in a frame
constexpr uint32_t kMaxFrameLength = 64 << 20;  // limit on a frame, far above any record's size

struct FrameStart {
  uint32_t length = 0;
  uint32_t crc32c = 0;
};

class Writer {
 public:
  explicit Writer(const std::function<absl::Status(std::string_view)>& sink) : sink_(sink) {}

  absl::Status Write(std::string_view bytes) {
    totals.set_bytes(totals.bytes() + bytes.size());
    totals.set_crc32c(ExtendCrc32c(totals.crc32c(), bytes));
    return sink_(bytes);
  }
  absl::Status Write(const v1::BackupFrame& frame) {
    FrameStart start;
    std::string bytes(sizeof(start), '\0');
    if (!frame.AppendToString(&bytes))
      return MakeError(v1::INVALID, "a frame of the backup is larger than 2 GiB");
    const std::string_view message = std::string_view(bytes).substr(sizeof(start));
    start = {static_cast<uint32_t>(message.size()), Crc32c(message)};
    std::memcpy(bytes.data(), &start, sizeof(start));
    return Write(bytes);
  }

  v1::BackupTotals totals;

 private:
  const std::function<absl::Status(std::string_view)>& sink_;
};

// Writes the records of one table, and returns their number.
absl::StatusOr<uint64_t> WriteTable(const KeyValueReader& tables, Table table, bool omits_log_index,
                                    Writer& writer) {
  v1::BackupFrame frame;
  const std::string name(kTableNames[static_cast<size_t>(table)]);
  uint64_t records = 0;
  size_t bytes = 0;
  absl::Status written;
  auto flush = [&] {
    frame.set_table(name);
    written = writer.Write(frame);
    frame.Clear();
    bytes = 0;
  };
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(table, "", "", [&](std::string_view key, std::string_view value) {
        if (omits_log_index && key.starts_with(layout::kLogIndexPrefix)) return true;
        frame.add_keys(key.data(), key.size());
        frame.add_values(value.data(), value.size());
        bytes += key.size() + value.size();
        ++records;
        if (bytes >= kPieceBytes) flush();
        return written.ok();
      }));
  if (written.ok() && frame.keys_size() > 0) flush();
  if (!written.ok()) return written;
  return records;
}

absl::Status CheckHead(const v1::BackupHead& head, const std::string& path) {
  if (head.format_version() <= layout::kFormatVersion) return absl::OkStatus();
  return MakeError(v1::VERSION_MISMATCH,
                   StrCat("backup ", path, " has format ", head.format_version(), " (AppendFS ",
                          head.program_version(), "), this program knows up to ",
                          layout::kFormatVersion, ": run the newer appendfs-master"));
}

// Adds the identities that have a spool to `settings`, revoked and without their keys. A host that
// joins again under the same name and restrictions may then continue its spool's session.
absl::Status AddSpoolOwners(const KeyValueReader& tables, KeyValueTransaction& settings) {
  std::set<uint64_t> owners;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kSessions, "", "", [&](std::string_view, std::string_view value) {
        v1::SessionRecord session;
        if (session.ParseFromString(std::string(value)) && session.spool())
          owners.insert(session.identity());
        return true;
      }));
  for (const uint64_t number : owners) {
    APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::IdentityRecord> owner,
                              FindIdentity(tables, number));
    // The certificate of an external CA stays valid.
    if (!owner || IsExternalIdentity(number)) continue;
    owner->set_ended(true);
    owner->clear_public_key();
    owner->clear_secret_hash();
    PutIdentity(settings, number, *owner);
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<v1::BackupTotals> WriteBackup(
    const KeyValueReader& tables, uint64_t now_ns,
    const std::function<absl::Status(std::string_view)>& sink, BackupUse use) {
  Writer writer(sink);
  Overlay settings(&tables);
  if (use == BackupUse::kRestore) {
    APPENDFS_RETURN_IF_ERROR(RemoveAuthority(settings));
    APPENDFS_RETURN_IF_ERROR(AddSpoolOwners(tables, settings));
  }
  if (use != BackupUse::kSnapshot) APPENDFS_RETURN_IF_ERROR(FormatForStandalone(settings));
  // A restored master builds the log indexes again in any case, and they are a third of the bytes.
  const bool omits_log_index = use == BackupUse::kRestore;
  if (omits_log_index) APPENDFS_RETURN_IF_ERROR(VoidLogIndexes(settings));
  APPENDFS_RETURN_IF_ERROR(writer.Write(kMagic));
  v1::BackupFrame first, last;
  v1::BackupHead& head = *first.mutable_head();
  APPENDFS_ASSIGN_OR_RETURN(TablesId identity, ReadTablesId(tables));
  APPENDFS_ASSIGN_OR_RETURN(uint64_t version, GetNumber(settings, layout::kFormatVersionKey));
  head.set_format_version(version);
  head.set_cluster_uuid(identity.cluster_uuid);
  head.set_applied_index(identity.applied_index);
  head.set_made_ns(now_ns);
  head.set_program_version(ProgramVersion());
  APPENDFS_RETURN_IF_ERROR(writer.Write(first));
  uint64_t records = 0;
  for (int i = 0; i < kTableCount; ++i) {
    const auto table = static_cast<Table>(i);
    const KeyValueReader& from = table == Table::kMeta ? settings : tables;
    APPENDFS_ASSIGN_OR_RETURN(
        uint64_t count, WriteTable(from, table, omits_log_index && table == Table::kMeta, writer));
    if (table == Table::kInodes) writer.totals.set_inodes(count);
    if (table == Table::kChunks) writer.totals.set_chunks(count);
    records += count;
  }
  last.mutable_end()->set_records(records);
  APPENDFS_RETURN_IF_ERROR(writer.Write(last));
  *writer.totals.mutable_head() = std::move(head);
  return writer.totals;
}

absl::Status BackupParser::Add(std::string_view bytes) {
  if (!partial_frame_.empty()) {
    partial_frame_.append(bytes);
    bytes = partial_frame_;
  }
  size_t taken = 0;
  while (true) {
    APPENDFS_ASSIGN_OR_RETURN(const size_t length, TakeFrame(bytes.substr(taken)));
    if (length == 0) break;
    taken += length;
    offset_ += length;
  }
  if (bytes.data() == partial_frame_.data())
    partial_frame_.erase(0, taken);
  else
    partial_frame_.assign(bytes.substr(taken));
  return absl::OkStatus();
}

absl::StatusOr<size_t> BackupParser::TakeFrame(std::string_view bytes) {
  if (offset_ == 0) {
    if (!kMagic.starts_with(bytes.substr(0, kMagic.size())))
      return MakeError(v1::INVALID, StrCat(name_, " is not a backup of appendfs-master"));
    return bytes.size() < kMagic.size() ? 0 : kMagic.size();
  }
  if (ended_ && !bytes.empty()) return Damaged("there is data after its end marker");
  FrameStart start;
  if (bytes.size() < sizeof(start)) return 0;
  std::memcpy(&start, bytes.data(), sizeof(start));
  if (start.length > kMaxFrameLength) return Damaged("a frame has an impossible length");
  const std::string_view message = bytes.substr(sizeof(start), start.length);
  if (message.size() < start.length) return 0;
  v1::BackupFrame frame;
  if (Crc32c(message) != start.crc32c ||
      !frame.ParseFromArray(message.data(), static_cast<int>(message.size())) ||
      frame.keys_size() != frame.values_size())
    return Damaged("a checksum does not match");
  APPENDFS_RETURN_IF_ERROR(Take(frame));
  return sizeof(start) + message.size();
}

absl::Status BackupParser::Take(const v1::BackupFrame& frame) {
  if (!head_) {
    if (!frame.has_head()) return Damaged("it has no header");
    head_ = frame.head();
    return CheckHead(*head_, name_);
  }
  if (frame.has_end()) {
    ended_ = true;
    return frame.end().records() == records_
               ? absl::OkStatus()
               : Damaged("the number of records does not match its end marker");
  }
  records_ += static_cast<uint64_t>(frame.keys_size());
  return visit_(frame);
}

absl::StatusOr<v1::BackupHead> BackupParser::Finish() const {
  if (offset_ == 0)
    return MakeError(v1::INVALID, StrCat(name_, " is not a backup of appendfs-master"));
  if (!ended_ || !head_) return Damaged("it ends too early");
  return *head_;
}

absl::Status BackupParser::Damaged(std::string_view how) const {
  return MakeError(v1::INPUT_OUTPUT, StrCat("backup ", name_, " is damaged near byte ", offset_,
                                            ": ", how, "; use another backup"));
}

absl::StatusOr<v1::BackupHead> ReadBackup(FileSystem& files, const std::string& path,
                                          const BackupParser::Visit& visit) {
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<LocalFile> file,
                            files.Open(path, FileSystem::OpenMode::kRead));
  BackupParser parser(path, visit);
  std::string piece(kPieceBytes, '\0');
  for (uint64_t offset = 0;;) {
    APPENDFS_ASSIGN_OR_RETURN(const size_t read, file->Read(offset, piece.data(), piece.size()));
    if (read == 0) break;
    APPENDFS_RETURN_IF_ERROR(parser.Add(std::string_view(piece).substr(0, read)));
    offset += read;
  }
  return parser.Finish();
}

}  // namespace appendfs
