#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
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
  uint64_t bytes = 0;
  std::string beginning;  // the file's first bytes, to help the user identify it
  struct Gap {
    uint64_t offset = 0, length = 0;  // the missing byte range in the original file
    std::string why;
  };
  std::vector<Gap> gaps;     // ranges missing from the saved file
  absl::Status failure;      // set if the local file could not be written
  bool is_left_out = false;  // not a whole file, but the result of Rescue::SaveIfLeftOut
};

// Reassembles lost files below a new local directory, under their paths in the cluster. Each
// consists of the part that the restored file still has, followed by the orphaned chunks on the
// chunkservers.
class Rescue {
 public:
  // Chunks with handles lower than `kept_below` were created before the restore.
  Rescue(Client& client, ChunkRescue& chunks, uint64_t kept_below, std::string directory,
         bool show_progress)
      : client_(client),
        chunks_(chunks),
        kept_below_(kept_below),
        directory_(std::move(directory)),
        show_progress_(show_progress) {}

  // Saves one file. Returns nullopt if the restored file is already complete.
  std::optional<SavedFile> Save(LostFile file);
  // Saves a chunk as a file of its own, if it has one replica and Save has not used it. Such a
  // chunk normally holds bytes that a recovery has cut off. Call this after Save for all files.
  std::optional<SavedFile> SaveIfLeftOut(v1::UnknownChunk chunk);

 private:
  absl::StatusOr<uint64_t> LengthInBackup(InodeId inode) const;
  absl::Status Write(const LostFile& lost, uint64_t backup_length, SavedFile& saved);

  Client& client_;
  ChunkRescue& chunks_;
  const uint64_t kept_below_;
  const std::string directory_;
  const bool show_progress_;
  std::set<uint64_t> used_;  // the handles of the chunks that were saved
};

// Prints one file's outcome as soon as it is saved. Prints nothing with --json, where `PrintSaved`
// lists all files at the end.
void PrintSavedFile(const SavedFile& file, Output& output);
void PrintSaved(const std::string& directory, const std::vector<SavedFile>& files, Output& output);

}  // namespace appendfs::cli
