#pragma once

#include <functional>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "master/chunks/chunk_manager.h"
#include "master/tables/meta_log.h"

namespace appendfs {

// What a rotation needs. All of it must outlive the callbacks of the log and the chunk manager.
struct RotationContext {
  MetaLog& log;
  ChunkManager& chunks;
  const Clock& clock;
  // Invalidates the clients' caches of the inodes, and then calls the function.
  std::function<void(const std::vector<InodeId>&, absl::AnyInvocable<void() &&>)> invalidate;
};

// Rotates one file (docs/design/rotation.md): brings its last chunk to rest, logs `op`, and lets
// the writers continue. After an error they continue in the same file. Does not block.
using RotationDone = absl::AnyInvocable<void(absl::StatusOr<v1::RotatedFile>) &&>;
void RotateFile(const RotationContext& context, v1::RotateOp op, RotationDone done);

}  // namespace appendfs
