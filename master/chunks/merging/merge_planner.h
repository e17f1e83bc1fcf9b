#pragma once

#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/clock.h"
#include "common/ids.h"
#include "master/chunks/merge_options.h"
#include "master/chunks/merging/merge_runs.h"

namespace appendfs {

// Where to scan for small chunks next.
struct MergeScan {
  std::optional<std::string> all_from;  // if set, scan all files, starting at this table key
  std::vector<InodeId> files;           // the files to scan if `all_from` is not set
  std::vector<uint64_t> offsets;        // for each of `files`, the file offset at which to start
};

// Plans the merging of small sealed chunks, one run of adjacent chunks after another. All files are
// scanned once at startup; after that, only files in which a small chunk was sealed. A merge has
// these steps:
//   Begin     The servers are asked to build the new chunk from the parts.
//   OnAnswer  Each server reports its result. If two succeeded, the merge is logged:
//             the file then has the new chunk, and the parts are garbage.
//   End       Or Abandon, if it failed.
// No file refers to the new chunk until it is logged, so a merge that is abandoned or lost in a
// master restart only leaves orphaned replicas, which are deleted. A pure state machine; not
// thread-safe.
class MergePlanner {
 public:
  explicit MergePlanner(const MergeOptions& options) : options_(options) {}

  // Called when a small chunk of this file was sealed. The file is scanned from `offset` on.
  void OnSmallChunk(InodeId inode, uint64_t offset = 0);
  // Returns the next scan to run, or nullopt while runs are queued or there is nothing to scan. The
  // caller passes the result to OnRuns.
  std::optional<MergeScan> TakeScan(Duration now);
  // `next` is the key to continue from, or empty if the scan is complete.
  void OnRuns(std::vector<MergeRun> runs, std::string next, Duration now);

  // Returns the next run to merge, or null if none may start now. The run stays queued until Begin
  // or Skip; Skip schedules its file for another scan.
  const MergeRun* Next(Duration now) const;
  void Skip();

  // A server that has built the chunk, verified and durable. Valid only as long as the server's
  // registration is unchanged.
  struct Built {
    ServerId server;
    uint64_t registration = 0;
  };
  struct Merge {
    MergeRun run;
    std::vector<ServerId> members;  // all servers that were asked to build the merged chunk
    std::vector<Built> built;
    size_t answers = 0;
  };
  const Merge& Begin(ChunkHandle handle, std::vector<ServerId> members, Duration now);

  // Records one member's result; nullopt means that it failed. Returns true after the last member.
  bool OnAnswer(ChunkHandle handle, std::optional<Built> built);
  const Merge& Find(ChunkHandle handle) const { return merges_.at(handle); }
  // Finishes a merge that was logged. Its file is scanned again, because there may be more to merge
  // and the new chunk may still be small.
  void End(ChunkHandle handle);
  // Drops a failed merge and the other queued runs of its file. The file is retried with
  // exponential backoff.
  void Abandon(ChunkHandle handle, Duration now);

  size_t running() const { return merges_.size(); }

 private:
  struct Postponement {
    Duration length{}, until{};
    bool look_again = false;  // scan the file when the backoff ends
  };

  const MergeOptions options_;
  std::deque<MergeRun> waiting_;
  absl::flat_hash_map<ChunkHandle, Merge> merges_;
  // The table key at which the scan of all files continues; nullopt once that scan is complete.
  std::optional<std::string> all_from_ = "";
  absl::flat_hash_map<InodeId, uint64_t> files_;         // files to scan, and from which offset
  absl::flat_hash_map<InodeId, Postponement> backoffs_;  // files in which the last merge failed
  bool scanning_ = false;
  Duration scan_began_{}, next_scan_{}, next_merge_{};
};

}  // namespace appendfs
