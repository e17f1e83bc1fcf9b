#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "common/s3/bucket.h"
#include "master/archive/archive_keys.h"
#include "master/archive/server_loss.h"
#include "master/tables/durable_tables.h"

namespace appendfs {

struct ArchiveRestoreOptions {
  std::string cluster;          // may be empty if the prefix has only one cluster
  uint64_t at_ns = UINT64_MAX;  // restore the newest catalogue up to this time
  bool read_only = false;       // write nothing to the bucket, now or later
  bool servers_lost = false;    // see ApplyServerLoss
  std::function<void(const CutFile&)> on_cut = [](const CutFile&) {};
  // Gets a line of text before each step that may take long.
  std::function<void(std::string_view)> on_progress = [](std::string_view) {};
};

// Fills empty tables from a catalogue, by the rules of `RestoreBackup`, and returns the catalogue.
// Unless `read_only` is set, it takes the prefix over, which stops the original cluster's uploads.
// It does so only after it has verified that the restore can succeed.
absl::StatusOr<Catalogue> RestoreFromArchive(Bucket& bucket, const ArchiveRestoreOptions& options,
                                             DurableTables& tables, uint64_t now_ns);

}  // namespace appendfs
