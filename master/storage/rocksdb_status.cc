#include "master/storage/rocksdb_status.h"

#include "common/str_cat.h"
#include "master/storage/data_directory.h"

namespace appendfs {

absl::Status FromRocksDb(const rocksdb::Status& status, std::string_view directory) {
  if (status.ok()) return absl::OkStatus();
  if (status.IsNoSpace())
    return MakeError(v1::NO_SPACE,
                     StrCat("metadata in ", directory, ": its disk is full, free space on it (",
                            status.ToString(), ")"));
  return MakeError(v1::INPUT_OUTPUT, StrCat("metadata in ", directory, ": ", status.ToString()));
}

// RocksDB refers to older WALs only by number, so the message explains the file name.
absl::Status FromOpeningRocksDb(const rocksdb::Status& status, const std::string& directory) {
  if (!status.IsCorruption()) return FromRocksDb(status, directory);
  return MakeError(v1::INPUT_OUTPUT,
                   StrCat("metadata in ", directory, " is damaged: ", status.ToString(),
                          " (log number N is the file N.log). ", kDamageRemedy));
}

}  // namespace appendfs
