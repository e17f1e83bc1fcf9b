#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/cluster_facts.h"
#include "client/offline/offline_types.h"
#include "common/status.h"

// The two files that the option `offline` adds to a spool directory. Both are text and are replaced
// atomically. A string is written as "=" and its bytes, with %XX for all but printable ASCII. The
// last line is "end" and the CRC32C of all lines before it.
//
//   names     appendfs names 1
//             =UUID CHUNK_BYTES ROOT READ_ONLY =BASE NODE    the cluster, and the mount's root
//             PARENT =NAME NODE                              one line per name
//
//             NODE: INODE TYPE MODE UID GID SIZE MTIME_NS =SYMLINK_TARGET
//
//             The root is no symlink, so its last field holds a guest's owner as "UID GID", and
//             then the root's path in the cluster; either may be missing.
//
//   pending   appendfs pending 2
//             NUMBER ID NODE RESOLVED TYPE CREATED_NS UID GID CAPS N GROUP... =BASE N STEP...
//
//             STEP: =NAME MODE UID GID INODE
//
//             The upper 16 bits of a step's MODE are its field `changed`.
//
// Updates are appended to `pending`, each with an "end" line of its own. A line in an update
// replaces the entry with its number, and the line "NUMBER 0 0" removes it. Only the last update
// may be incomplete. Format 1 has no updates, CAPS or INODE. It is only read.
namespace appendfs::offline_format {

inline constexpr std::string_view kNamesFile = "names", kPendingFile = "pending";

struct Names {
  ClusterFacts facts;
  std::string base;
  KnownNode root;
  std::vector<KnownName> used;  // least recently used first
};

// The decoders return CHECKSUM_MISMATCH for a damaged file, and VERSION_MISMATCH for a newer one.
std::string Encode(const Names& names);
absl::StatusOr<Names> DecodeNames(std::string_view text);
std::string Encode(const std::vector<PendingPath>& entries);
// An entry without a `node` stands for its removal.
std::string EncodeUpdate(const std::vector<PendingPath>& changed);
absl::StatusOr<std::vector<PendingPath>> DecodePending(std::string_view text);

}  // namespace appendfs::offline_format
