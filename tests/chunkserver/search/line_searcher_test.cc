#include "chunkserver/search/line_searcher.h"

#include <gtest/gtest.h>

#include <future>
#include <string>

#include "tests/chunkserver/engine/test_cluster.h"

namespace appendfs {
namespace {

// Searches for an existing line in a sealed replica that was last modified at `mtime_ns`.
absl::StatusOr<FoundLines> SearchSince(uint64_t since_ns, uint64_t mtime_ns) {
  const std::string text = "first\nsecond\nthird\n";
  TestCluster cluster;
  cluster.CreateEverywhere();
  const StreamId stream = cluster.engine(1).AddClient(std::make_shared<FakeClientSink>());
  cluster.Append(1, cluster.Batch(stream, 1, text));
  cluster.Settle();
  cluster.engine(1).commands().Apply(
      ConformReplica{kHandle, Epoch(2), text.size(), /*seal=*/true, mtime_ns, {}},
      [](absl::Status) {});
  cluster.Settle();
  cluster.engine(1).commands().Reload(kHandle);

  v1::SearchRequest request;
  request.set_handle(kHandle.value());
  request.set_length(text.size());
  request.set_pattern("second");
  request.set_since_ns(since_ns);
  ChunkReader reader(cluster.engine(1), cluster.store(1));
  LineSearcher searcher(reader, cluster.store(1));
  std::promise<absl::StatusOr<FoundLines>> found;
  searcher.Search(SearchId(1), request,
                  [&](absl::StatusOr<FoundLines> lines) { found.set_value(std::move(lines)); });
  return found.get_future().get();
}

TEST(LineSearcherTest, Search_Since_SkipsOlderReplica) {
  EXPECT_TRUE(SearchSince(100, 99)->header.too_old());
  EXPECT_FALSE(SearchSince(100, 100)->header.too_old());
}

TEST(LineSearcherTest, Search_Since_OfUnknownAge_IsSearched) {
  const absl::StatusOr<FoundLines> found = SearchSince(100, 0);
  ASSERT_TRUE(found.ok()) << found.status();
  EXPECT_FALSE(found->header.too_old());
  EXPECT_NE(found->payload.view().find("second\n"), std::string_view::npos);
}

}  // namespace
}  // namespace appendfs
