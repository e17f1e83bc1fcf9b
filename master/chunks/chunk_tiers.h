#pragma once

#include <string>

#include "absl/functional/any_invocable.h"
#include "common/ids.h"
#include "common/status.h"
#include "proto/chunkserver.pb.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// What the archive needs from the chunk manager: the servers for its transfers, and the state of a
// chunk's replicas. Thread-safe.
class ChunkTiers {
 public:
  virtual ~ChunkTiers() = default;

  // Logs the operation, and applies the new tiers to the chunk table. `done` must not block, and is
  // dropped if the leadership ends.
  using Done = absl::AnyInvocable<void(absl::StatusOr<v1::MetaResult>) &&>;
  virtual void Propose(v1::ArchiveChunksOp op, Done done) = 0;

  // Returns true once the chunkservers have reported their replicas, and none has revealed that the
  // metadata is an old copy.
  virtual bool MayDelete() const = 0;

  // In ascending order.
  enum class Replicas {
    kNone,     // no server has one
    kOffline,  // no live server has one, but a server that is down may
    kSome,
    kAll,  // three live servers have a good one; also for an open chunk with three live members
  };
  virtual Replicas ReplicasOf(ChunkHandle handle) const = 0;
  // Returns true if every sealed or parked chunk is cold or has a live replica. Its cost does not
  // depend on the number of chunks.
  virtual bool AllHaveReplicas() const = 0;

  struct Target {
    std::string address;
    v1::CommandOrigin origin;
  };
  // Returns the primary of an open chunk, or else a server with its bytes, which varies with
  // `attempt`.
  virtual absl::StatusOr<Target> ChooseUploader(const v1::Chunk& chunk, int attempt) = 0;
  // Returns a server with free space for the first replica of a recalled chunk.
  virtual absl::StatusOr<Target> ChooseRecallTarget(const v1::Chunk& chunk) const = 0;
  // Returns a server that can read the chunk from the bucket.
  virtual absl::StatusOr<Target> ChooseReader(const v1::Chunk& chunk, int attempt) const = 0;
  // Returns true if clients are directed to `server` to read the chunk from the bucket.
  virtual bool IsBucketReader(const v1::Chunk& chunk, ServerId server) const = 0;
  virtual bool IsAlive(ServerId server) const = 0;

  // Called when `server` has built a replica from the bucket. Repair then makes the other two.
  virtual void OnRecalled(ChunkHandle handle, ServerId server) = 0;
  virtual void SealParked(ChunkHandle handle) = 0;
};

}  // namespace appendfs
