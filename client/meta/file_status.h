#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"
#include "client/known_size.h"
#include "client/meta/length_prefetcher.h"
#include "client/rpc/chunk_client.h"
#include "common/clock.h"
#include "common/ids.h"
#include "proto/master.pb.h"

namespace appendfs {

// Merges the master's attributes of an inode with the length and mtime from its tail's primary. The
// later mtime wins, unless an mtime was set explicitly after the tail's last append.
FileStatus ToFileStatus(const v1::Entry& entry, const std::optional<TailLength>& tail);
// Returns what the master alone knows. The size and the times are exact unless the result is
// `growing`, which a file with a parked tail is not.
FileStatus StatusAtMaster(const v1::Entry& entry);
// Returns `listed` with the size and the times of `later`, a newer status of the same file. The
// rest must stay as it was listed: a file that is `rotated` by now has had its name as the current
// file of its log, and a search would otherwise take it alone instead of that log.
FileStatus WithLaterLength(FileStatus listed, const FileStatus& later);
// Converts a plan that has all chunks of its file.
v1::Entry EntryOfPlan(const v1::FilePlan& plan);

// Completes the master's entries with current tail lengths. Thread-safe; calls block until their
// deadline (Clock::Monotonic) at the latest.
class StatusResolver {
 public:
  using GetEntry = std::function<absl::StatusOr<v1::Entry>(InodeId, Duration deadline)>;
  // Returns the known size of a file that this client has open, or null for other files.
  using FindKnown = std::function<std::shared_ptr<KnownSize>(InodeId)>;
  // Returns the inode's cached entry, if there is one and its lease is valid.
  using FindCached = std::function<std::optional<v1::Entry>(InodeId)>;

  StatusResolver(ChunkClient& chunks, const Clock& clock, GetEntry get, FindKnown known,
                 FindCached cached)
      : chunks_(chunks),
        clock_(clock),
        get_(std::move(get)),
        known_(std::move(known)),
        find_cached_(std::move(cached)) {}

  // Returns the inode's current status. Queries the master unless the entry is cached. The length
  // of `likely_tail` is requested in parallel, which saves a round trip if it is still the tail.
  absl::StatusOr<FileStatus> Get(InodeId inode, const std::optional<v1::Chunk>& likely_tail,
                                 Duration deadline);
  // Converts `entry` without sending a request. The size is the largest that this client has seen.
  FileStatus AsKnown(const v1::Entry& entry) const;
  // Returns AsKnown of the cached entry, if Get would need a request only for a growing file's
  // size.
  std::optional<FileStatus> AllButSize(InodeId inode) const;
  absl::StatusOr<FileStatus> Complete(const v1::Entry& entry, Duration deadline);
  // Completes all entries, with one request per primary, as WithLaterLength does. The results are
  // in the same order.
  std::vector<absl::StatusOr<FileStatus>> CompleteAll(const std::vector<v1::Entry>& entries,
                                                      Duration deadline);
  // Completes the entries whose tails are unchanged, without a request to the master.
  std::vector<absl::StatusOr<FileStatus>> CompleteUnchanged(const std::vector<v1::Entry>& entries);
  // Records one page of a directory listing, because a stat of each of its files may follow.
  void Listed(const std::vector<v1::Entry>& entries);

  // Returns the file's current size if it is known without a request and `last` is still the file's
  // last chunk. `last` is null for a file without chunks.
  std::optional<uint64_t> SizeNow(InodeId inode, const v1::Chunk* last) const;
  // Returns true if the cache shows that `chunk` is the file's last chunk and is not sealed.
  bool IsTail(InodeId inode, const v1::Chunk& chunk) const;
  // The only chunk of a file, and the file's size. SingleChunkNow returns them if they are known
  // without a request.
  struct SingleChunk {
    v1::Chunk chunk;
    uint64_t size = 0;
  };
  std::optional<SingleChunk> SingleChunkNow(InodeId inode) const;

 private:
  struct PendingLength;

  // Returns the cached length of `tail`. The caller must know from the master, now or before it
  // uses the result, that this is the current tail.
  std::optional<TailLength> LengthNow(const v1::Chunk& tail) const;
  // Like LengthNow, for a stat. Also fills `ahead` with the tails to prefetch, because the caller
  // may stat them next.
  std::optional<TailLength> FindOrPrefetch(const v1::Chunk& tail,
                                           LengthPrefetcher::ByPrimary& ahead);
  // Requests the lengths of `tails`. An element of the result is null if there is no primary to
  // ask. The lengths in `ahead` are only prefetched.
  std::vector<std::shared_ptr<PendingLength>> RequestLengths(
      const std::vector<const v1::Chunk*>& tails, Duration deadline,
      const LengthPrefetcher::ByPrimary& ahead = {});
  std::shared_ptr<PendingLength> RequestLength(const v1::Chunk& tail, Duration deadline) {
    return RequestLengths({&tail}, deadline).front();
  }
  absl::StatusOr<FileStatus> Finish(v1::Entry entry, std::shared_ptr<PendingLength> pending_length,
                                    Duration deadline, uint64_t seen = 0);
  // `seen` is the known size from before `entry` and `tail` were requested. Only a response to such
  // a request may lower the known size.
  FileStatus Merge(const v1::Entry& entry, const std::optional<TailLength>& tail,
                   uint64_t seen = 0) const;

  ChunkClient& chunks_;
  const Clock& clock_;
  const GetEntry get_;
  const FindKnown known_;
  const FindCached find_cached_;

  absl::Mutex mutex_;
  LengthPrefetcher prefetcher_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
