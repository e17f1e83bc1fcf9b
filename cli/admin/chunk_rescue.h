#pragma once

#include <memory>
#include <string>
#include <vector>

#include "cli/admin/lost_files.h"
#include "cli/support/call_options.h"
#include "cli/support/local_io.h"
#include "common/status.h"

namespace appendfs::cli {

// Reads chunks that the master has no metadata for directly from the chunkservers that store them.
// Not thread-safe.
class ChunkRescue {
 public:
  ChunkRescue(const std::string& cluster_uuid, CallOptions options);
  ~ChunkRescue();

  struct Rescued {
    uint64_t bytes = 0;   // bytes read, from the start of the chunk
    uint64_t length = 0;  // expected length of the chunk in bytes
    absl::Status error;   // set if `bytes` is less than `length`
  };
  // Passes the chunk's bytes to `sink`, moving on to the next replica if a read fails. Returns an
  // error only if `sink` does; read failures are reported in the result.
  absl::StatusOr<Rescued> Read(const v1::UnknownChunk& chunk, Sink sink);

 private:
  class Links;
  std::vector<OrphanReplica> FindReplicas(const v1::UnknownChunk& chunk, absl::Status& error) const;

  const CallOptions options_;
  const std::unique_ptr<Links> links_;
};

// Creates a private local directory for saved data. It may already exist if it is empty.
absl::Status MakeNewDirectory(const std::string& path);

}  // namespace appendfs::cli
