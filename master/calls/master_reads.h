#pragma once

#include "common/ids.h"
#include "common/master_rpcs.h"
#include "common/status.h"
#include "master/calls/leader_context.h"
#include "proto/master.pb.h"

namespace appendfs {

// Serves read-only namespace requests from this master's metadata. The caller must check the leader
// lease after the read. Each request needs a live session, or fails with SESSION_EXPIRED.
// Thread-safe; `context` must outlive it.
class MasterReads {
 public:
  explicit MasterReads(const LeaderContext& context) : context_(context) {}

  // One overload of Read for each READ row in common/master_rpcs.h.
#define APPENDFS_DECLARE_READ(Name, Request, Response, ...) \
  absl::StatusOr<v1::Response> Read(const v1::Request& request) const;
  APPENDFS_FOR_EACH_READ(APPENDFS_DECLARE_READ)
#undef APPENDFS_DECLARE_READ

  // Serves the GetPlan RPC, but does not check for a session.
  absl::StatusOr<v1::FilePlan> ReadPlan(InodeId inode, const v1::ChunkPage& page) const;
  // Fills in the replica addresses of the entry's last chunk, if it has one. The client will
  // need that chunk's length, so a queued recovery of it starts now.
  void FillTail(v1::Entry& entry) const;

 private:
  void FillChunks(v1::FilePlan& plan) const;
  absl::Status CheckSession(uint64_t client) const {
    return context_.sessions.Check(ClientId(client));
  }

  const LeaderContext& context_;
};

}  // namespace appendfs
