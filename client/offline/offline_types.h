#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/ids.h"
#include "common/permissions.h"
#include "proto/types.pb.h"

namespace appendfs {

// The last known attributes of a file, directory or symlink.
struct KnownNode {
  InodeId inode;
  v1::FileType type = v1::FILE_TYPE_UNSPECIFIED;
  uint32_t mode = 0, uid = 0, gid = 0;
  uint64_t size = 0, mtime_ns = 0;
  std::string symlink_target;  // empty if it is unknown
  InodeId log;                 // this and the next field are as in FileStatus
  bool rotated = false;
  std::optional<uint64_t> log_offset{};  // it is not saved

  InodeId log_id() const { return log ? log : inode; }
  // Returns the file's offset in its log, or a value that matches no file if that is unknown.
  uint64_t file_begin() const { return log_id() == inode ? 0 : log_offset.value_or(UINT64_MAX); }
};

struct KnownName {
  InodeId parent;
  std::string name;
  KnownNode node;
};

// A path, with the attributes that each component gets if it has to be created.
struct OfflinePath {
  static constexpr uint32_t kChangedUid = 010000, kChangedGid = 020000;
  struct Step {
    std::string name;
    uint32_t mode = 0, uid = 0, gid = 0;
    InodeId inode;  // as the host knew it, possibly provisional; unset if it is unknown
    // What chmod and chown have set during the outage: bits of the mode, kChangedUid and
    // kChangedGid. They also hold for a node that turns out to exist.
    uint32_t changed = 0;
  };
  std::string base;         // the directory that is mounted; it is never created
  std::vector<Step> steps;  // the components below `base`

  // Returns the absolute path.
  std::string ToString() const {
    std::string path = base == "/" && !steps.empty() ? "" : base;
    for (const Step& step : steps) path += "/" + step.name;
    return path;
  }
};

// A path that was opened for appending, or created as a directory, without the cluster.
struct PendingPath {
  InodeId number;  // the provisional inode under which the spool stores its records
  // The inode that programs see: the last known one, or a provisional one if the file is new.
  InodeId node;
  v1::FileType type = v1::REGULAR;
  OfflinePath path;
  UserCredentials user;
  uint64_t created_ns = 0;
  InodeId resolved;       // the real inode, once the records have been moved to it
  uint64_t id = 0;        // random, and the same in all copies of the spool; see v1::PathClaim
  bool is_taken = false;  // the resolver has read the entry, and would miss a change; not saved

  // Returns true if the host did not know the path, and has made it.
  bool is_new() const { return node == number; }
};

}  // namespace appendfs
