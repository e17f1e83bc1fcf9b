#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "common/status.h"
#include "master/storage/backup_file.h"
#include "master/tables/kv.h"

namespace appendfs {

// Returns the bytes that `write` passes to its argument as one zstd frame, or INTERRUPTED as soon
// as `is_cancelled` returns true.
using ByteSink = std::function<absl::Status(std::string_view)>;
absl::StatusOr<std::string> CompressToFrame(
    const std::function<absl::Status(const ByteSink&)>& write,
    const std::function<bool()>& is_cancelled);

// A catalogue is a backup of the tables in one zstd frame, so `zstd -d` turns it into a file for
// `appendfs-master --restore`.

// Returns INTERRUPTED as soon as `is_cancelled` returns true.
absl::StatusOr<std::string> EncodeCatalogue(const KeyValueReader& tables, uint64_t now_ns,
                                            const std::function<bool()>& is_cancelled);
// Returns the errors of `BackupParser`, which mention `name`.
absl::StatusOr<v1::BackupHead> DecodeCatalogue(const std::string& name, std::string_view bytes,
                                               const BackupParser::Visit& visit);

}  // namespace appendfs
