#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cli/support/context.h"
#include "proto/fsck.pb.h"

namespace appendfs::cli {

// The result of checking a replica. A chunk's result depends on its number of good replicas.
enum class ReplicaVerdict { kGood, kBehind, kMissing, kDamaged, kUnreachable };
enum class ChunkVerdict {
  kHealthy,          // the chunk has at least three good replicas
  kUnderReplicated,  // the chunk has two good replicas
  kAtRisk,           // the chunk has one good replica
  kUnavailable,      // no good replica, but an unreachable server may have one
  kLost,
};
std::string_view NameOf(ReplicaVerdict verdict);
std::string_view NameOf(ChunkVerdict verdict);
ReplicaVerdict VerdictOf(const v1::Chunk& chunk, const v1::ReplicaInfo& replica);
ChunkVerdict VerdictOf(const v1::ChunkInfo& info);

// Accumulates the result pages of `admin fsck`. Each file that has a chunk with fewer than two good
// replicas is printed as soon as it is complete, so only one file is held in memory.
class FsckReport {
 public:
  explicit FsckReport(Output& output) : output_(output) {}

  void Add(const v1::CheckTreeResponse& page);
  // Prints the totals. `read_bytes` is the amount read from disk, if --read was given.
  void Finish(std::optional<uint64_t> read_bytes);
  bool healthy() const { return chunks_[0] == all_chunks_; }

 private:
  // A file with problems that is yet to be printed.
  struct File {
    uint64_t inode = 0;  // 0 if no file is waiting to be printed
    std::string path;
    ChunkVerdict worst = ChunkVerdict::kHealthy;
    uint64_t chunks = 0;  // number of chunks that are at risk or worse
    v1::ChunkInfo chunk;  // the first chunk with the worst verdict
  };
  void Add(const v1::TreeFile& file);
  void PrintPendingFile();

  Output& output_;
  File file_;
  uint64_t last_inode_ = 0;
  uint64_t files_ = 0, directories_ = 0, bytes_ = 0, all_chunks_ = 0, cold_chunks_ = 0;
  std::array<uint64_t, 5> replicas_{}, chunks_{};  // replica and chunk counts, indexed by verdict
};

}  // namespace appendfs::cli
