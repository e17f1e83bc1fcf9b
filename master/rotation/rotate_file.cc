#include "master/rotation/rotate_file.h"

#include <glog/logging.h>

#include <utility>

#include "common/escape.h"

namespace appendfs {
namespace {

void FinishRotation(const RotationContext& context, const v1::RotateOp& op,
                    absl::StatusOr<v1::MetaResult> result, RotationDone done) {
  const InodeId inode(op.inode());
  if (result.ok() && result->has_error()) result = FromProto(result->error());
  if (!result.ok() || result->rotated().successor() == 0) {
    context.chunks.ReleaseTail(inode);
    if (!result.ok()) return std::move(done)(result.status());
    return std::move(done)(v1::RotatedFile());
  }
  const v1::RotatedFile& rotated = result->rotated();
  LOG(INFO) << "inode=" << inode << " rotated to '" << EscapeControls(rotated.name())
            << "' in directory " << op.parent() << ": successor=" << rotated.successor();
  if (rotated.parked_handle() != 0) context.chunks.SealParked(ChunkHandle(rotated.parked_handle()));
  // A reader with the old name in its cache would miss the appends that the waiting writers make.
  context.invalidate({InodeId(op.parent()), inode},
                     [&chunks = context.chunks, inode, rotated, done = std::move(done)]() mutable {
                       chunks.ReleaseTail(inode);
                       std::move(done)(rotated);
                     });
}

}  // namespace

void RotateFile(const RotationContext& context, v1::RotateOp op, RotationDone done) {
  const InodeId inode(op.inode());
  context.chunks.HoldTail(inode, [context, op = std::move(op), done = std::move(done)](
                                     const absl::StatusOr<v1::Chunk>& held) mutable {
    if (!held.ok()) return std::move(done)(held.status());
    v1::MetaOp logged;
    *logged.mutable_rotate() = op;
    context.log.Propose(std::move(logged), [context, op = std::move(op), done = std::move(done)](
                                               absl::StatusOr<v1::MetaResult> result) mutable {
      FinishRotation(context, op, std::move(result), std::move(done));
    });
  });
}

}  // namespace appendfs
