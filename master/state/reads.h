#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/master.pb.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Read-only queries of the namespace. Every function reads one view of the tables and may be called
// from any thread. Chunks are returned as stored: their replicas have server ids but no addresses.
//
// Errors: NO_ENTRY (with the inode or name in the message), NOT_DIRECTORY, INVALID, NAME_TOO_LONG,
// and INPUT_OUTPUT if the tables cannot be read.

absl::StatusOr<v1::Entry> Lookup(const KeyValueReader& tables, InodeId parent,
                                 std::string_view name);
absl::StatusOr<v1::Entry> GetEntry(const KeyValueReader& tables, InodeId inode);
absl::StatusOr<std::string> ReadLinkTarget(const KeyValueReader& tables, InodeId inode);

// Extended attributes. GetXattr returns NO_ATTRIBUTE for an unknown name. ListXattrs returns the
// names in ascending order.
absl::StatusOr<std::string> GetXattr(const KeyValueReader& tables, InodeId inode,
                                     std::string_view name);
absl::StatusOr<std::vector<std::string>> ListXattrs(const KeyValueReader& tables, InodeId inode);

// ReadDirectoryPage returns up to `limit` entries with names greater than `after`. A limit of 0 or
// above kMaxPage means kMaxPage. Adding or removing entries between two pages never causes other
// entries to be skipped or repeated.
inline constexpr uint32_t kMaxPage = 4096;
absl::StatusOr<v1::ReadDirectoryResponse> ReadDirectoryPage(
    const KeyValueReader& tables, const v1::ReadDirectoryRequest& request);

// Returns the plan of a regular file, except for its chunks.
absl::StatusOr<v1::FilePlan> PlanWithoutChunks(const KeyValueReader& tables,
                                               const v1::InodeRecord& record);

// Returns the inode at an absolute path. Symlinks are not followed.
absl::StatusOr<InodeId> ResolvePath(const KeyValueReader& tables, std::string_view path);
// Returns the directory that `path` is or is in.
absl::StatusOr<InodeId> DirectoryAt(const KeyValueReader& tables, std::string_view path);

// GetChunk returns nullopt if no file has the chunk. FindInode returns nullopt if the inode does
// not exist.
absl::StatusOr<std::optional<v1::ChunkRecord>> GetChunk(const KeyValueReader& tables,
                                                        ChunkHandle handle);
absl::StatusOr<std::optional<v1::InodeRecord>> FindInode(const KeyValueReader& tables,
                                                         InodeId inode);
// Visits every chunk of every file, in no particular order, until `visit` returns false.
absl::Status ScanChunks(const KeyValueReader& tables,
                        const std::function<bool(const v1::ChunkRecord&)>& visit);

absl::StatusOr<uint64_t> CountInodes(const KeyValueReader& tables);

}  // namespace appendfs
