#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

// How far a LogFollower has read. The masters store nothing of it.
//
// Its text form is one line of words: "afc1", the cluster's UUID, one word for each target ("t")
// followed by one for each of its logs ("l") and their files ("f"), and the CRC32C of all that.
// A word's fields are separated by commas; paths and other bytes are in base64url. Each entry of
// `lost_names` and `rotated_ends`, and `ended`, are targets with an empty path, which release 0.3.0
// ignores.
struct FollowCursor {
  static constexpr size_t kCheckedBytes = 64;

  struct Position {
    InodeId inode;  // unset after a gap
    uint64_t offset = 0;
    uint32_t crc32c = 0;  // of the kCheckedBytes before `offset`, or fewer; 0 if it is unknown
    InodeId log;          // as in File; unset if only this file is read
    uint64_t log_offset = 0;
    bool may_vanish = false;  // the log has ended or was removed, and was read to its end
    std::string prefix;       // the start of the next record, from an earlier file
  };
  struct Log {
    std::string path;
    InodeId newest;  // rotated files with higher inode numbers have not been read
    std::vector<Position> files;
    InodeId directory;  // where the files were last seen
  };
  struct Target {
    std::string path;  // or pattern
    std::vector<Log> logs;
  };

  // Returns INVALID for text that is damaged or from a newer release.
  static absl::StatusOr<FollowCursor> Parse(std::string_view text);
  std::string ToText() const;

  std::string cluster_uuid;
  std::vector<Target> targets;
  std::vector<Position> ended;  // of logs that are gone
  // The sequence of the next lost name, by directory. The unset inode stands for all others.
  std::map<InodeId, uint64_t> lost_names;
  // For each log of which only rotated files match: the log offset at which the last match ends.
  std::map<InodeId, uint64_t> rotated_ends;
};

}  // namespace appendfs
