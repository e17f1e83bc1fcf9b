#include "master/storage/data_directory.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <string_view>
#include <vector>

#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr std::string_view kMemberFile = "member", kTablesFile = "tables", kClusterFile = "cluster";

std::string SupersededFileOf(const std::string& data_dir) { return data_dir + "/superseded"; }

// Returns true for files that do not prevent bootstrapping a cluster: those of a new file system,
// leftovers of a first start that was interrupted before it created a table, and those of a master
// that was about to join, including its identity.
bool IsIgnorableFile(std::string_view name) {
  return name == "lost+found" || name == "master.lock" || name == "LOCK" || name == "IDENTITY" ||
         name == "LOG" || name.starts_with("LOG.old") || name.ends_with(".dbtmp") ||
         name == "MANIFEST-000001" || name == "consensus" || name.ends_with(".sock") ||
         name == "identity.pem" || name == "identity.pem.tmp" || name.starts_with("audit.");
}

// Returns true for files that a joining master has before it has tables.
bool IsJoiningMasterFile(std::string_view name) {
  return name == kMemberFile || name == kClusterFile || name == "events.jsonl" ||
         name == "events.old.jsonl";
}

// Returns true for files that only a master that has served a cluster leaves behind.
bool IsMasterFile(std::string_view name) {
  const std::string_view rest =
      name.substr(std::min(name.size(), name.find_first_not_of("0123456789")));
  const bool numbered = rest.size() < name.size() && (rest == ".log" || rest == ".sst");
  return numbered || name.starts_with("MANIFEST-") || name.starts_with("OPTIONS-") ||
         name == "newest-log" || name == kTablesFile || IsJoiningMasterFile(name);
}

std::optional<TablesLocation> ParseLocation(const std::string& data_dir, std::string_view line) {
  constexpr std::string_view kStart = "tables-";
  if (!line.starts_with(kStart) || !line.ends_with('\n')) return std::nullopt;
  TablesLocation location;
  const char* at = line.data() + kStart.size();
  const char* const end = line.data() + line.size() - 1;
  for (uint64_t* number :
       {&location.number, &location.snapshot_position.index, &location.snapshot_position.term}) {
    const auto [after, error] = std::from_chars(at, end, *number);
    if (error != std::errc() || (after != end && *after != ' ')) return std::nullopt;
    at = after == end ? end : after + 1;
  }
  if (at != end || location.number == 0) return std::nullopt;
  location.directory = TablesDirectory(data_dir, location.number);
  return location;
}

}  // namespace

absl::StatusOr<bool> HoldsMetadata(FileSystem& files, const std::string& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const bool member, files.Exists(MemberFileOf(directory)));
  return member ? true : HoldsTables(files, directory);
}

absl::StatusOr<bool> HoldsTables(FileSystem& files, const std::string& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const bool there, files.Exists(directory));
  if (!there) return false;
  APPENDFS_ASSIGN_OR_RETURN(std::vector<std::string> names, files.List(directory));
  std::sort(names.begin(), names.end());  // a fixed order makes the error message deterministic
  const auto has = [&](std::string_view name) {
    return std::binary_search(names.begin(), names.end(), name);
  };
  if (has("CURRENT")) return true;
  if (has("identity") && has("journal"))
    return MakeError(v1::INVALID, StrCat(directory,
                                         " is the data directory of a chunkserver: a master needs "
                                         "its own directory (--data-dir)"));
  const bool member = has(kMemberFile);
  std::erase_if(names, [&](std::string_view name) {
    return IsIgnorableFile(name) || (member && IsJoiningMasterFile(name));
  });
  if (names.empty()) return false;
  const auto remains = std::find_if(names.begin(), names.end(), IsMasterFile);
  if (remains != names.end())
    return MakeError(v1::INPUT_OUTPUT, StrCat("metadata in ", directory, " is damaged: there is ",
                                              *remains, ", but no CURRENT. ", kDamageRemedy));
  return MakeError(v1::INVALID, StrCat(directory, " holds something else (", names.front(),
                                       "): a new cluster needs an empty directory (--data-dir)"));
}

std::string TablesDirectory(const std::string& data_dir, uint64_t number) {
  return number == 0 ? data_dir : StrCat(data_dir, "/tables-", number);
}

absl::StatusOr<TablesLocation> FindTables(FileSystem& files, const std::string& data_dir) {
  const std::string path = StrCat(data_dir, "/", kTablesFile);
  APPENDFS_ASSIGN_OR_RETURN(const bool moved, files.Exists(path));
  if (!moved) return TablesLocation{.directory = data_dir};
  APPENDFS_ASSIGN_OR_RETURN(const std::string line, ReadWholeFile(files, path));
  std::optional<TablesLocation> location = ParseLocation(data_dir, line);
  if (!location)
    return MakeError(
        v1::INPUT_OUTPUT,
        StrCat(
            path,
            " is damaged: cannot determine which of the tables-N directories holds the metadata. ",
            kDamageRemedy));
  APPENDFS_ASSIGN_OR_RETURN(const bool there, files.Exists(location->directory + "/CURRENT"));
  if (!there)
    return MakeError(v1::INPUT_OUTPUT,
                     StrCat("metadata in ", data_dir, " is damaged: it should be in ",
                            location->directory, ", but is missing. ", kDamageRemedy));
  return *std::move(location);
}

absl::Status MoveTables(FileSystem& files, const std::string& data_dir, uint64_t number,
                        LogPosition snapshot_position) {
  return ReplaceFile(
      files, StrCat(data_dir, "/", kTablesFile),
      StrCat("tables-", number, " ", snapshot_position.index, " ", snapshot_position.term, "\n"));
}

std::string MemberFileOf(const std::string& data_dir) { return StrCat(data_dir, "/", kMemberFile); }

// Tables in a subdirectory without a log position belong to a standalone master, even if an
// interrupted conversion left the Raft log behind (forced_standalone.h).
absl::StatusOr<bool> HasConsensusLog(FileSystem& files, const std::string& data_dir) {
  APPENDFS_ASSIGN_OR_RETURN(const bool there, files.Exists(MemberFileOf(data_dir)));
  if (!there) return false;
  APPENDFS_ASSIGN_OR_RETURN(const TablesLocation tables, FindTables(files, data_dir));
  return tables.number == 0 || tables.snapshot_position != LogPosition();
}

std::string LastMemberFileOf(const std::string& data_dir) { return data_dir + "/member.last"; }

absl::StatusOr<bool> HasTablesDirectory(FileSystem& files, const std::string& data_dir) {
  APPENDFS_ASSIGN_OR_RETURN(const bool there, files.Exists(data_dir));
  if (!there) return false;
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> names, files.List(data_dir));
  return std::ranges::any_of(names,
                             [](const std::string& name) { return name.starts_with("tables-"); });
}

absl::Status MarkSuperseded(FileSystem& files, const std::string& data_dir, std::string_view why) {
  return ReplaceFile(files, SupersededFileOf(data_dir), StrCat(why, "\n"));
}

absl::Status CheckNotSuperseded(FileSystem& files, const std::string& data_dir) {
  const std::string path = SupersededFileOf(data_dir);
  APPENDFS_ASSIGN_OR_RETURN(const bool there, files.Exists(path));
  if (!there) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::string why, ReadWholeFile(files, path));
  return MakeError(v1::STALE_COMMAND, StrCat(path, ": ", why.substr(0, why.find('\n'))));
}

absl::Status ClearSuperseded(FileSystem& files, const std::string& data_dir) {
  APPENDFS_ASSIGN_OR_RETURN(const bool there, files.Exists(SupersededFileOf(data_dir)));
  if (!there) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(files.Remove(SupersededFileOf(data_dir)));
  return files.SyncDirectory(data_dir);
}

absl::Status WriteClusterFile(FileSystem& files, const std::string& directory,
                              const std::string& cluster_uuid) {
  const std::string path = StrCat(directory, "/", kClusterFile), line = cluster_uuid + "\n";
  const absl::StatusOr<std::string> there = ReadWholeFile(files, path);
  return there.ok() && *there == line ? absl::OkStatus() : ReplaceFile(files, path, line);
}

std::string ReadClusterUuid(FileSystem& files, const std::string& directory) {
  const std::string line = ReadWholeFile(files, StrCat(directory, "/", kClusterFile)).value_or("");
  return line.substr(0, line.find('\n'));
}

}  // namespace appendfs
