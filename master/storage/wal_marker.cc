#include "master/storage/wal_marker.h"

#include <glog/logging.h>

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "common/str_cat.h"
#include "common/util/crc32c.h"
#include "master/storage/data_directory.h"

namespace appendfs {
namespace {

constexpr std::string_view kSuffix = ".log";
constexpr char kWouldBeLost[] = ": acknowledged metadata changes would be lost. ";

// Returns 12 for "000012.log", or nullopt if `name` is not a WAL.
std::optional<uint64_t> NumberOf(std::string_view name) {
  if (!name.ends_with(kSuffix)) return std::nullopt;
  name.remove_suffix(kSuffix.size());
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  if (error != std::errc() || end != name.data() + name.size()) return std::nullopt;
  return number;
}

struct Mark {
  std::string name;
  uint64_t number = 0;
  uint64_t bytes = 0;
};

std::string Encode(const std::string& name, uint64_t bytes) {
  std::string text = StrCat(name, " ", bytes);
  char checksum[24];
  std::snprintf(checksum, sizeof(checksum), " crc32c %08x\n", Crc32c(text));
  text += checksum;
  text.resize(kSectorBytes - 1, ' ');
  return text + "\n";
}

std::optional<Mark> Decode(const std::string& text) {
  Mark mark;
  const size_t space = text.find(' ');
  if (space == text.npos) return std::nullopt;
  mark.name = text.substr(0, space);
  const std::optional<uint64_t> number = NumberOf(mark.name);
  const char* const end = text.data() + text.size();
  if (!number || std::from_chars(text.data() + space + 1, end, mark.bytes).ec != std::errc())
    return std::nullopt;
  mark.number = *number;
  if (text != Encode(mark.name, mark.bytes)) return std::nullopt;
  return mark;
}

// Returns nullopt if the marker is missing or was never written completely.
absl::StatusOr<std::optional<Mark>> ReadMark(FileSystem& files, const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const bool exists, files.Exists(path));
  if (!exists) return std::nullopt;
  APPENDFS_ASSIGN_OR_RETURN(const std::string text, ReadWholeFile(files, path));
  std::optional<Mark> mark = Decode(text);
  if (!mark && text.find_first_not_of('\0') != text.npos)
    LOG(WARNING) << path << " is damaged: cannot verify that the newest log is present";
  return mark;
}

absl::Status DamagedMarker(const std::string& path, std::string_view how) {
  return MakeError(v1::INPUT_OUTPUT, StrCat(path, ", the newest log of the metadata, ", how,
                                            kWouldBeLost, kDamageRemedy));
}

}  // namespace

absl::Status WalMarker::Record(FileSystem& files, const std::string& path, uint64_t bytes) {
  const size_t slash = path.rfind('/');
  const std::string directory = path.substr(0, slash), name = path.substr(slash + 1);
  const std::string file_path = StrCat(directory, "/", kFileName);
  absl::MutexLock lock(&mutex_);
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<Mark> before, ReadMark(files, file_path));
  if (before && before->number > NumberOf(name).value_or(0)) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<LocalFile> file,
                            files.Open(file_path, FileSystem::OpenMode::kCreateOrOpen));
  const std::string text = Encode(name, bytes);
  if (before) {
    const std::string_view whole = text;
    return file->WriteDurably(0, std::span(&whole, 1));
  }
  APPENDFS_RETURN_IF_ERROR(file->Write(0, text));
  APPENDFS_RETURN_IF_ERROR(file->Sync());
  return files.SyncDirectory(directory);
}

absl::Status WalMarker::Check(FileSystem& files, const std::string& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<Mark> mark,
                            ReadMark(files, StrCat(directory, "/", kFileName)));
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> names, files.List(directory));
  std::optional<uint64_t> newest;
  bool opened_before = false;
  for (const std::string& name : names) {
    if (const std::optional<uint64_t> number = NumberOf(name)) newest = std::max(newest, number);
    // RocksDB creates the first manifest before any WAL, and replaces it afterwards.
    opened_before |= name.starts_with("MANIFEST-") && name != "MANIFEST-000001";
  }
  if (!newest && opened_before && !mark)
    return MakeError(v1::INPUT_OUTPUT,
                     StrCat("metadata in ", directory, ": there is no log (*.log)", kWouldBeLost,
                            kDamageRemedy));
  if (!mark || newest > mark->number) return absl::OkStatus();
  const std::string path = StrCat(directory, "/", mark->name);
  if (newest != mark->number) return DamagedMarker(path, "is missing");
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<LocalFile> file,
                            files.Open(path, FileSystem::OpenMode::kRead));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t bytes, file->Size());
  if (bytes < mark->bytes)
    return DamagedMarker(path, StrCat("is cut short: ", bytes, " bytes of ", mark->bytes));
  return absl::OkStatus();
}

}  // namespace appendfs
