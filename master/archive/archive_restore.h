#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/s3/bucket.h"
#include "master/archive/archive_keys.h"
#include "master/archive/server_loss.h"
#include "master/tables/durable_tables.h"
#include "proto/archive.pb.h"

namespace appendfs {

// What the bucket has of the restored files.
struct RestoredData {
  bool has_rules = false;  // the cluster has ever had an archive rule
  uint64_t data_ns = 0;    // these two are as in ArchiveRecord
  uint64_t last_complete_ns = 0;
  absl::Status comparison;  // why the objects could not be compared with the tables
  uint64_t objects = 0;
  std::vector<v1::DamagedFile> damaged_files;
};

struct ArchiveRestoreOptions {
  std::string cluster;          // may be empty if the prefix has only one cluster
  uint64_t at_ns = UINT64_MAX;  // restore the newest catalogue up to this time
  bool read_only = false;       // write nothing to the bucket, now or later
  bool servers_lost = false;    // see ApplyServerLoss
  std::function<void(const CutFile&)> on_cut = [](const CutFile&) {};
  std::function<void(RestoredData)> on_data = [](const RestoredData&) {};
  // Gets a line of text before each step that may take long.
  std::function<void(std::string_view)> on_progress = [](std::string_view) {};
};

// Fills empty tables from a catalogue, by the rules of `RestoreBackup`, and returns the catalogue.
// It compares the objects with those tables, and marks the damaged ones.
// Unless `read_only` is set, it takes the prefix over, which stops the original cluster's uploads.
// It does so only after it has verified that the restore can succeed.
absl::StatusOr<Catalogue> RestoreFromArchive(Bucket& bucket, const ArchiveRestoreOptions& options,
                                             DurableTables& tables, uint64_t now_ns);

// Finds the newest catalogue up to `at_ns`, downloads it and verifies it. `cluster` may be empty if
// the prefix has only one.
struct DownloadedCatalogue {
  std::string cluster;
  Catalogue catalogue;
  std::string bytes;
};
absl::StatusOr<DownloadedCatalogue> DownloadCatalogue(
    Bucket& bucket, std::string cluster, uint64_t at_ns,
    const std::function<void(std::string_view)>& on_progress);

// For tables that were restored from a backup with this log index: gives their chunks the objects
// that the newest catalogue of the same history has. A chunk that has become cold since the backup
// has no other copy. Returns that catalogue, or nullopt if none is newer than the backup.
absl::StatusOr<std::optional<Catalogue>> AdoptNewerObjects(Bucket& bucket,
                                                           const std::string& cluster,
                                                           uint64_t backup_index,
                                                           DurableTables& tables);

}  // namespace appendfs
