#include "master/storage/rocksdb_status.h"

#include <cerrno>
#include <charconv>
#include <cstring>

#include "common/str_cat.h"
#include "master/storage/data_directory.h"
#include "master/storage/rocksdb_env.h"

namespace appendfs {
namespace {

// RocksDB reports an SST file of a later format as corruption. A damaged version is unlikely to be
// one of the next few.
bool IsNewerFormat(const rocksdb::Status& status) {
  const std::string text = status.ToString();
  constexpr std::string_view kBefore = "unsupported format_version: ";
  const size_t at = text.find(kBefore);
  if (at == std::string::npos) return false;
  int version = 0;
  std::from_chars(text.data() + at + kBefore.size(), text.data() + text.size(), version);
  return version > kSstFormatVersion && version <= 2 * kSstFormatVersion;
}

}  // namespace

// RocksDB keeps only the text of an errno.
bool IsDamage(const rocksdb::Status& status) {
  return status.IsCorruption() ||
         (status.IsIOError() && status.ToString().ends_with(std::strerror(EIO)));
}

absl::Status FromRocksDb(const rocksdb::Status& status, std::string_view directory) {
  if (status.ok()) return absl::OkStatus();
  if (IsNewerFormat(status))
    return MakeError(
        v1::VERSION_MISMATCH,
        StrCat("metadata in ", directory, " was written by a newer RocksDB (", status.ToString(),
               "): start this master on the distribution on which it last ran, or move the "
               "data directory aside and start it with --join"));
  if (status.IsCorruption())
    return MakeError(v1::INPUT_OUTPUT,
                     StrCat("metadata in ", directory, " is damaged: ", status.ToString()));
  if (status.IsNoSpace())
    return MakeError(v1::NO_SPACE,
                     StrCat("metadata in ", directory, ": its disk is full, free space on it (",
                            status.ToString(), ")"));
  return MakeError(v1::INPUT_OUTPUT, StrCat("metadata in ", directory, ": ", status.ToString()));
}

// RocksDB refers to older WALs only by number, so the message explains the file name.
absl::Status FromOpeningRocksDb(const rocksdb::Status& status, const std::string& directory) {
  if (!status.IsCorruption() || IsNewerFormat(status)) return FromRocksDb(status, directory);
  return MakeError(v1::INPUT_OUTPUT,
                   StrCat("metadata in ", directory, " is damaged: ", status.ToString(),
                          " (log number N is the file N.log). ", kDamageRemedy));
}

}  // namespace appendfs
