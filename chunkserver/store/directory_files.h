#pragma once

#include <cstdint>
#include <string>

#include "absl/container/btree_set.h"
#include "chunkserver/store/chunk_store.h"
#include "common/os/file_system.h"
#include "common/status.h"

namespace appendfs {

// The three small files at the top of a data directory: `identity`, `checkpoint` and `scrub`
// (layout.h has their formats). Each is replaced atomically, so a crash leaves either the old or
// the new version.

struct IdentityFile {
  uint64_t journal_id = 0;
  StoreIdentity identity;
};
std::string EncodeIdentity(const IdentityFile& file);
// Parses the identity file. Fails with VERSION_MISMATCH or INPUT_OUTPUT. `path` is used only in
// error messages.
absl::StatusOr<IdentityFile> DecodeIdentity(std::string_view content, const std::string& path);

// The set of deleted handles, which must not be created again. Its size is bounded: when it
// overflows, the lower half is replaced by a watermark below which every handle counts as deleted.
// This is safe because handles increase, so any future create has a higher handle than those
// deleted tens of thousands of deletions ago.
class Tombstones {
 public:
  static constexpr size_t kMaxHandles = 64 << 10;

  void Add(ChunkHandle handle);
  void Erase(ChunkHandle handle) { handles_.erase(handle); }
  // Raises the watermark, so that every handle below `handle` counts as deleted.
  void RaiseTo(ChunkHandle handle);
  bool Contains(ChunkHandle handle) const { return handle < below_ || handles_.contains(handle); }
  ChunkHandle below() const { return below_; }
  const absl::btree_set<ChunkHandle>& handles() const { return handles_; }

 private:
  absl::btree_set<ChunkHandle> handles_;
  ChunkHandle below_{1};
};

struct CheckpointFile {
  uint64_t first_live_group = 1;  // earlier journal groups are contained in the sidecars
  uint64_t highest_handle = 0;    // highest handle ever stored
  Tombstones deleted;
};
std::string EncodeCheckpoint(const CheckpointFile& file);
absl::StatusOr<CheckpointFile> DecodeCheckpoint(std::string_view content, const std::string& path);

// Encodes the persistent fields of `progress`, omitting the per-process counters.
std::string EncodeScrub(const ScrubProgress& progress);
absl::StatusOr<ScrubProgress> DecodeScrub(std::string_view content, const std::string& path);

}  // namespace appendfs
