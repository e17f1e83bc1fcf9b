#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/files/selected_log.h"
#include "cli/support/read_source.h"

namespace appendfs::cli {

// A file, and the files of its log that adjoin it without a gap and that the user may read. Offsets
// count in the log.
class AdjacentFiles {
 public:
  // Leaves out the files that end at or before `from_offset`. `client` must outlive the result.
  static absl::StatusOr<AdjacentFiles> Find(Client& client, const ReadSource& source,
                                            uint64_t from_offset);

  // Returns the path of the log's current file, or without one that of the given file.
  const std::string& log_path() const { return log_path_; }
  uint64_t begin() const { return files_.front().status.log_offset; }
  // Returns true if the log goes on after these files.
  bool ends_at_gap() const { return files_.back().status.rotated; }
  const SelectedFile& FileAt(uint64_t offset) const;
  // Reads [begin, end), or up to the end of the last file.
  absl::StatusOr<std::string> Read(uint64_t begin, uint64_t end) const;

 private:
  explicit AdjacentFiles(Client& client) : client_(&client) {}

  Client* client_;
  std::string log_path_;
  std::vector<SelectedFile> files_;  // oldest first; not empty
};

}  // namespace appendfs::cli
