#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "cli/admin/chunk_rescue.h"
#include "cli/admin/lost_files.h"
#include "cli/support/context.h"
#include "client/appendfs.h"

namespace appendfs::cli {

// The outcome of saving one lost file below the --save-to directory.
struct SavedFile {
  std::string path;  // path in the cluster; empty if unknown
  std::string local;
  uint64_t offset = 0;  // of the saved bytes in the original file
  uint64_t bytes = 0;
  std::string beginning;  // the file's first bytes, to help the user identify it
  struct Gap {
    uint64_t offset = 0, length = 0;  // the missing byte range in the original file
    std::string why;
  };
  std::vector<Gap> gaps;     // ranges missing from the saved file
  absl::Status failure;      // set if the local file could not be written
  bool is_left_out = false;  // not a whole file, but the result of Rescue::SaveIfLeftOut
  bool is_in_doubt = false;  // damaged replicas may have more of the file

  bool IsWhole() const { return failure.ok() && gaps.empty() && !is_in_doubt; }
};

// Saves the orphaned chunks of each file below a new local directory: as PATH.recovered-HANDLE if
// the restored cluster has the file's start, and otherwise as inode-NUMBER.
class Rescue {
 public:
  Rescue(Client& client, const MasterAdminClient& master, ChunkRescue& chunks,
         const v1::RestoreRecord& restore, std::string directory, bool show_progress)
      : client_(client),
        master_(master),
        chunks_(chunks),
        unknown_from_(restore.unknown_from()),
        kept_below_(restore.kept_below()),
        directory_(std::move(directory)),
        show_progress_(show_progress) {}

  // Saves one file. Returns nullopt if the restored file is already complete.
  std::optional<SavedFile> Save(LostFile file);
  // Saves a chunk as a file of its own, if Save has not used it and it may have unique bytes: those
  // that a recovery has cut off, those of a file that grew between two restores, or any that are
  // neither saved nor in the restored file's replicas. Call this after Save for all files.
  std::optional<SavedFile> SaveIfLeftOut(v1::UnknownChunk chunk);

 private:
  bool IsBetweenRestores(uint64_t handle) const;
  absl::StatusOr<uint64_t> LengthInBackup(InodeId inode);
  void AddServedRanges(uint64_t inode, const std::string& path);
  bool HasOtherCopy(const v1::UnknownChunk& chunk);
  absl::Status Write(const LostFile& lost, SavedFile& saved);

  Client& client_;
  const MasterAdminClient& master_;
  ChunkRescue& chunks_;
  const uint64_t unknown_from_, kept_below_;  // as in RestoreRecord
  const std::string directory_;
  const bool show_progress_;
  std::set<uint64_t> used_;       // the handles of the chunks that were saved
  std::set<uint64_t> diverged_;   // the inodes that may have had different bytes at one offset
  std::set<uint64_t> inspected_;  // the inodes for which AddServedRanges has run
  // The inode, begin and end of each range that is saved, or that the cluster can serve.
  std::set<std::tuple<uint64_t, uint64_t, uint64_t>> safe_;
};

// Prints one file's outcome as soon as it is saved. Prints nothing with --json, where `PrintSaved`
// lists all files at the end.
void PrintSavedFile(const SavedFile& file, Output& output);
void PrintSaved(const std::string& directory, const std::vector<SavedFile>& files, Output& output);

}  // namespace appendfs::cli
