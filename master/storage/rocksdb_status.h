#pragma once

#include <rocksdb/slice.h>
#include <rocksdb/status.h>

#include <string>
#include <string_view>

#include "common/status.h"

namespace appendfs {

// Converts a RocksDB status to an AppendFS error that names `directory`.
absl::Status FromRocksDb(const rocksdb::Status& status, std::string_view directory);
// Like FromRocksDb(), for opening a database. Adds the remedy to a corruption error.
absl::Status FromOpeningRocksDb(const rocksdb::Status& status, const std::string& directory);
// Returns true if a read has failed because the stored bytes are wrong, or the disk cannot read
// them.
bool IsDamage(const rocksdb::Status& status);

inline rocksdb::Slice ToSlice(std::string_view text) { return {text.data(), text.size()}; }
inline std::string_view ToView(const rocksdb::Slice& slice) { return {slice.data(), slice.size()}; }

}  // namespace appendfs
