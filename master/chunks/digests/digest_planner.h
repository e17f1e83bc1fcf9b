#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/chunks/digest_options.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Chunks of retained files, as read from the tables.
struct RetainedChunks {
  std::vector<v1::ChunkRecord> sealed;  // sealed chunks, without their dedup tables
  std::vector<v1::ChunkRecord> parked;
  std::string next;  // table key at which the next scan continues; empty at the end
};

// Scans one batch of the chunk table, starting at key `from`.
absl::StatusOr<RetainedChunks> FindRetainedChunks(const KeyValueReader& tables,
                                                  std::string_view from);
absl::StatusOr<RetainedChunks> FindRetainedChunks(const KeyValueReader& tables,
                                                  const std::vector<InodeId>& files);

// Returns a string that changes whenever the set of retained files may have changed. It is empty if
// no files are retained.
absl::StatusOr<std::string> RetentionFingerprint(const KeyValueReader& tables);

// Decides which chunks of retained files to read next, in order to compute or verify their SHA-256:
// - the chunks of files in which a chunk was just sealed,
// - chunks without a SHA-256, found by a scan of all files at startup, after the set of retained
//   files changes, and every hour,
// - all chunks that have a SHA-256, one after the other.
// Does nothing if no files are retained. A pure state machine; not thread-safe.
class DigestPlanner {
 public:
  // `verify_from` is the key in the chunk table at which the first verification pass starts. With a
  // fixed start, masters that lead only briefly would always verify the same chunks.
  DigestPlanner(const DigestOptions& options, std::string verify_from)
      : options_(options), verifying_{std::move(verify_from)} {}

  // Updates the set of retained files. `fingerprint` is the latest result of RetentionFingerprint.
  void OnRetentionChanged(std::string fingerprint, Duration now);
  // Called when a chunk of this file was sealed, or created by a merge.
  void OnSealed(InodeId file, Duration now);

  struct Scan {
    enum class Kind { kFiles, kUnhashed, kVerify };
    Kind kind;
    std::string from;
    std::vector<InodeId> files;
  };
  // Returns the next scan to run, or nullopt while enough chunks are queued. The caller passes the
  // result to OnScanned.
  std::optional<Scan> TakeScan(Duration now);
  void OnScanned(const Scan& scan, RetainedChunks found, Duration now);

  // Returns the next chunk to read now, if any. The caller passes the result to OnRead.
  std::optional<v1::ChunkRecord> Next(Duration now);
  // `again` requests a retry, because a response was missing or a digest did not match.
  void OnRead(v1::ChunkRecord chunk, bool again, Duration now);

 private:
  // A pass over all files.
  struct Pass {
    // The table key at which the pass continues; nullopt when the pass is finished.
    std::optional<std::string> from;
    Duration next_start{};  // when the next pass starts
    std::deque<v1::ChunkRecord> found;
    Duration next{};  // when the rate limit allows the next read
  };
  bool MayScan(Pass& pass, Duration now);
  std::optional<v1::ChunkRecord> NextOf(Pass& pass, uint64_t bytes_per_second, Duration now);

  const DigestOptions options_;
  std::string retention_fingerprint_;
  absl::flat_hash_set<InodeId> files_;
  Duration next_scan_{};
  bool scanning_ = false;
  Pass unhashed_, verifying_;
  absl::flat_hash_set<uint64_t> due_;  // chunks of `unhashed_` that are queued or being read
  // The total size of the retained chunks that the current full scan has seen so far, and that the
  // last one saw.
  uint64_t bytes_seen_ = 0, retained_bytes_ = 0;
  std::multimap<Duration, v1::ChunkRecord> retries_;
  size_t running_ = 0;
};

}  // namespace appendfs
