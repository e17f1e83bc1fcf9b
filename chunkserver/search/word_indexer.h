#pragma once

#include <thread>

#include "absl/synchronization/mutex.h"
#include "chunkserver/search/word_index.h"

namespace appendfs {

// Updates a WordIndex on a thread of low priority, at intervals and when a search has found it
// behind. It takes at most a fifth of a core. Thread-safe.
class WordIndexer {
 public:
  // What a search has had to do without.
  struct Misses {
    bool growing = false, at_rest = false;
  };

  WordIndexer(WordIndex& index, const Clock& clock)
      : index_(index), clock_(clock), thread_([this] { Run(); }) {}
  ~WordIndexer();

  void OnMisses(Misses misses);

 private:
  void Run();

  WordIndex& index_;
  const Clock& clock_;
  absl::Mutex mutex_;
  Misses misses_ ABSL_GUARDED_BY(mutex_);
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;  // declared last, because it uses the other members
};

}  // namespace appendfs
