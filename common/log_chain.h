#pragma once

#include "common/ids.h"
#include "common/status.h"
#include "proto/types.pb.h"

namespace appendfs {

// Rotation turns a file into a chain of files, which is called a log (docs/design/rotation.md).

// Returns the id of the file's log, which is the inode of its first file.
inline InodeId LogIdOf(const v1::Attributes& file) {
  return InodeId(file.log_id() != 0 ? file.log_id() : file.inode());
}

// Returns true if a rotation has created the file.
inline bool IsSuccessor(const v1::Attributes& file) {
  return LogIdOf(file) != InodeId(file.inode());
}

// Returns true for the error of a file that was rotated before it was opened. If a name has led to
// that file, it leads to the successor now.
inline bool IsRotatedError(const absl::Status& status) {
  return !status.ok() && DetailOf(status) == v1::Error::ROTATED;
}

}  // namespace appendfs
