#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/search/chunk_words.h"
#include "chunkserver/search/index_segment.h"

namespace appendfs {

// The words of a chunkserver's replicas: in segments on a disk for those at rest, and in memory for
// the growing ones that a search has asked about (docs/design/search.md#the-word-index). It is a
// cache, so it syncs nothing and no error reaches its callers. A WordIndexer keeps it current.
// Thread-safe, but only one thread may call Load and the Update methods.
class WordIndex {
 public:
  // Is called between two steps of an update. Returns false to end it.
  using Pause = absl::FunctionRef<bool()>;

  struct Segment {
    std::string path;
    IndexSegment head;
    std::atomic<bool> is_damaged = false;
    std::optional<Duration> outdated_since = std::nullopt;  // used only by updates
  };
  struct Place {
    std::shared_ptr<Segment> segment;
    const IndexSegment::Chunk* chunk = nullptr;
  };

  WordIndex(FileSystem& files, ChunkStore& store, const Clock& clock)
      : files_(files), store_(store), clock_(clock) {}

  // Returns a null segment if none has the chunk.
  Place Find(ChunkHandle handle) const;
  // Returns null, and marks the segment as damaged, if its file cannot be opened.
  std::unique_ptr<File> Open(Segment& segment) const;
  // Returns the words at the start of a replica that has reached `epoch`, which is 0 if it is
  // sealed. They may cover nothing. Later updates extend those of a replica that is not sealed.
  std::shared_ptr<const ChunkWords> FindGrowing(ChunkHandle handle, Epoch epoch);

  // Finds the segments of an earlier process.
  void Load();
  void UpdateGrowing(Pause pause);
  // Writes segments for the replicas at rest that have none, and replaces those that are damaged,
  // small or outdated. Without `is_wanted`, it leaves replicas to the compressor for an hour.
  void UpdateSegments(bool is_wanted, Pause pause);

 private:
  struct Growing {
    Epoch epoch;  // in which the replica had these words
    std::shared_ptr<const ChunkWords> words;
  };
  struct Replica {
    ChunkHandle handle;
    uint64_t length = 0;
  };

  absl::Status AddSegment(const std::string& path);
  absl::Status WriteSegment(std::span<const ChunkWords> chunks);
  void RemoveSegment(const std::shared_ptr<Segment>& segment);
  // Adds the replicas that need a segment, and returns the segments that this replaces.
  std::vector<std::shared_ptr<Segment>> PlanUpdate(bool is_wanted, Pause pause,
                                                   std::vector<Replica>& replicas);

  FileSystem& files_;
  ChunkStore& store_;
  const Clock& clock_;
  std::vector<std::shared_ptr<Segment>> segments_;  // oldest first; used only by updates
  uint64_t last_number_ = 0;                        // likewise

  mutable absl::Mutex mutex_;
  absl::flat_hash_map<ChunkHandle, Place> places_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<ChunkHandle, Growing> growing_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
