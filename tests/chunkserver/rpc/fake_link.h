#pragma once

#include <utility>
#include <vector>

#include "chunkserver/engine/append_observer.h"
#include "chunkserver/engine/chunk_searcher.h"
#include "tests/common/link/fake_link.h"

namespace appendfs {

class FakeAppendObserver final : public AppendObserver {
 public:
  void OnAppend(uint64_t bytes) override { appends.push_back(bytes); }
  void OnAppendLatency(Duration) override {}
  std::vector<uint64_t> appends;
};

// Records searches. The test completes them through `answers`.
class FakeSearcher final : public ChunkSearcher {
 public:
  void Search(SearchId, const v1::SearchRequest& request, Answer answer) override {
    requests.push_back(request);
    answers.push_back(std::move(answer));
  }
  std::vector<v1::SearchRequest> requests;
  std::vector<Answer> answers;
};

}  // namespace appendfs
