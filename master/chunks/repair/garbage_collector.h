#pragma once

#include <map>
#include <set>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

// Tracks chunks that no file refers to, until every server that may have a replica has deleted it.
// Chunks in the garbage table are then removed from it through the log. A pure state machine; not
// thread-safe.
class GarbageCollector {
 public:
  struct Delete {
    ChunkHandle handle;
    ServerId server;
  };

  // Adds a chunk, or more servers to a chunk that was added before. `logged` means that it is in
  // the garbage table. Nothing is deleted before `keep_until`. A later call can only end that
  // time, if the garbage table no longer has it.
  void Add(ChunkHandle handle, const std::vector<ServerId>& servers, bool logged,
           Duration keep_until = {});
  bool Contains(ChunkHandle handle) const { return chunks_.contains(handle); }
  // Returns whether the deletion of this replica is already decided: the log records the chunk as
  // garbage, or the replica was added here.
  bool Covers(ChunkHandle handle, ServerId server) const;

  // Drops the pending deletions on a server that was permanently removed.
  void ForgetServer(ServerId server);

  // Returns the deletions to send to live servers now.
  std::vector<Delete> TakeDue(Duration now, absl::FunctionRef<bool(ServerId)> alive);
  void OnDeleted(const Delete& done, const absl::Status& status, Duration now);

  // Returns the logged chunks that have been deleted everywhere. The caller proposes
  // ForgetGarbageOp.
  std::vector<ChunkHandle> TakeFinished();

  size_t count() const { return chunks_.size(); }

 private:
  struct Garbage {
    std::vector<ServerId> servers;  // servers that have not deleted their replica yet
    bool logged = false;
    bool delayed = false;  // the chunk is waiting in `delayed_`
  };
  struct AtServer {
    std::set<ChunkHandle> waiting;
    ChunkHandle next;  // round-robin cursor, because some deletions may keep failing
    size_t running = 0;
    Duration retry{};
  };

  void FinishIfNowhere(ChunkHandle handle);

  absl::flat_hash_map<ChunkHandle, Garbage> chunks_;
  absl::flat_hash_map<ServerId, AtServer> servers_;
  // Chunks that must be kept for now, keyed by the time at which their deletion may start.
  std::multimap<Duration, ChunkHandle> delayed_;
  std::vector<ChunkHandle> finished_;
};

}  // namespace appendfs
