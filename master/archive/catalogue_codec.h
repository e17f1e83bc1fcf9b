#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "common/status.h"
#include "master/archive/archive_keys.h"
#include "master/storage/backup_file.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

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

// Like DecodeCatalogue, and also checks that the bytes are those of this catalogue and cluster.
absl::Status ReadCatalogue(const Catalogue& catalogue, std::string_view cluster,
                           std::string_view bytes, const BackupParser::Visit& visit);
// Calls `visit` for each chunk in a frame.
absl::Status ForEachChunkIn(const v1::BackupFrame& frame,
                            const std::function<absl::Status(const v1::ChunkRecord&)>& visit);

// Returns the file's bytes in a data object, or CHECKSUM_MISMATCH.
absl::StatusOr<std::string> DecodeObject(const v1::ArchiveObject& object, std::string_view stored);

}  // namespace appendfs
