#pragma once

#include <memory>
#include <string>

#include "common/os/file_system.h"

namespace appendfs {

// Opens a spool directory, and creates it if it is missing. The returned file system takes only
// paths that begin with `directory`. It resolves them relative to a descriptor of the directory,
// follows no symbolic links, and creates files that only their owner can read. Thread-safe.
// `descriptor` is as in ClientOptions::spool_descriptor.
//
// Error: NOT_PERMITTED if another user may have prepared the directory or can still change it.
absl::StatusOr<std::unique_ptr<FileSystem>> OpenSpoolFileSystem(const std::string& directory,
                                                                int descriptor = -1);

}  // namespace appendfs
