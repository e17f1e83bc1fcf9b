// Fuzzes the search requests that a chunkserver takes from any client, and compares the answers
// with a search that tries each line.

#include <glog/logging.h>

#include <algorithm>
#include <future>

#include "chunkserver/search/line_searcher.h"
#include "common/util/crc32c.h"
#include "tests/chunkserver/engine/test_cluster.h"
#include "tests/chunkserver/search/searched_replica.h"
#include "tests/fuzz/fuzz_target.h"

namespace appendfs {
namespace {

// Each is appended in a second of its own, and is a frame of the compressed replica.
constexpr std::string_view kSearchedBatches[] = {
    "10.0.0.7 GET /index.html 200\nerror: Disk full id=7f3a9c01\n",
    "\n\xe2\x84\xaa"
    "elvin@host la\xc5\xbft \xff\xfe\n{\"status\":503} a line that",
    " continues\nERROR payment timeout\n", "payment done\nno line end"};

std::string SearchedText() {
  std::string text;
  for (const std::string_view batch : kSearchedBatches) text += batch;
  return text;
}

// A chunkserver with one open chunk, which has that text.
class SearchedServer {
 public:
  static SearchedServer& Get() {
    static auto* const server = new SearchedServer;
    return *server;
  }

  absl::StatusOr<FoundLines> Search(const v1::SearchRequest& request) {
    std::promise<absl::StatusOr<FoundLines>> promise;
    auto result = promise.get_future();
    searcher_.Search(SearchId(1), request, Fulfil(std::move(promise)));
    return result.get();
  }
  absl::StatusOr<ScannedChunks> Scan(const v1::ScanRequest& request) {
    std::promise<absl::StatusOr<ScannedChunks>> promise;
    auto result = promise.get_future();
    searcher_.Scan(SearchId(1), request, Fulfil(std::move(promise)));
    return result.get();
  }
  uint64_t first_second() {
    return cluster_.store(1).ReadTimeIndex(kHandle)->Find(0, 0, 1)[0].second;
  }

 private:
  SearchedServer() {
    cluster_.CreateEverywhere();
    const StreamId stream = cluster_.engine(1).AddClient(std::make_shared<FakeClientSink>());
    uint64_t sequence = 0;
    for (const std::string_view batch : kSearchedBatches) {
      cluster_.clock().Advance(std::chrono::seconds(1));
      cluster_.Append(1, cluster_.Batch(stream, ++sequence, std::string(batch)));
      cluster_.Settle();
    }
  }
  template <class Result>
  static absl::AnyInvocable<void(Result) &&> Fulfil(std::promise<Result> promise) {
    return [promise = std::move(promise)](Result result) mutable {
      promise.set_value(std::move(result));
    };
  }

  TestCluster cluster_;
  ChunkReader reader_{cluster_.engine(1), cluster_.store(1)};
  LineSearcher searcher_{reader_, cluster_.store(1)};
};

// Returns the matches between the first and the last line of `range`.
std::string TryEachLine(const v1::SearchRequest& request, std::string_view range) {
  // The server leaves further patterns to the client, and also those that it cannot compile.
  const int count = request.invert() ? 0 : std::min(request.also_size(), 16);
  LineFinder::Patterns patterns = {*LinePattern::Compile(request.pattern(), request.ignore_case())};
  for (int i = 0; i < count; ++i) {
    const auto also = LinePattern::Compile(request.also(i), request.ignore_case(),
                                           LinePattern::kMaxMemory / count);
    if (also.ok()) patterns.push_back(*also);
  }
  std::string lines;
  range.remove_prefix(range.find('\n') + 1);
  for (size_t end = 0; (end = range.find('\n')) != range.npos; range.remove_prefix(end + 1)) {
    const auto matches = [&](const auto& one) { return one->Matches(range.substr(0, end)); };
    if (std::ranges::all_of(patterns, matches) != request.invert())
      lines += range.substr(0, end + 1);
  }
  return lines;
}

void CheckFound(const v1::SearchRequest& request, uint64_t offset, const v1::SearchResponse& found,
                std::string_view payload) {
  if (found.searched() == 0) return;
  const std::string text = SearchedText();
  CHECK(offset <= text.size() && found.searched() <= text.size() - offset);
  CHECK_EQ(Crc32c(payload), found.crc32c());
  const std::string_view range = std::string_view(text).substr(offset, found.searched());
  CHECK(range.starts_with(payload.substr(0, found.head())));
  CHECK(range.ends_with(payload.substr(found.head(), found.tail())));
  const std::string expected = TryEachLine(request, range);
  CHECK_EQ(found.count(), static_cast<uint64_t>(std::ranges::count(expected, '\n')));
  if (!request.only_count() && found.seconds().empty())
    CHECK_EQ(payload.substr(found.head() + found.tail()), expected);
}

// Searches the open chunk, and a compressed copy whose word table lets the search skip frames.
bool SearchBothReplicas(v1::SearchRequest request) {
  const absl::StatusOr<FoundLines> found = SearchedServer::Get().Search(request);
  if (!found.ok()) return false;
  CHECK_LE(found->header.searched(), request.length());
  CheckFound(request, request.offset(), found->header, found->payload.view());

  static const SearchedReplica* const compressed = [] {
    std::vector<uint64_t> ends;
    for (const std::string_view batch : kSearchedBatches)
      ends.push_back((ends.empty() ? 0 : ends.back()) + batch.size());
    return new SearchedReplica(SearchedText(), ends, {});
  }();
  request.clear_also();
  v1::SearchResponse answer;
  Buffer payload;
  if (request.offset() > SearchedText().size() ||
      !compressed->Search(request, answer, payload).ok())
    return false;
  CheckFound(request, request.offset(), answer, payload.view());
  return found->header.count() > 0;
}

bool FuzzSearchRequest(std::string_view bytes) {
  v1::SearchRequest request;
  return request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) &&
         SearchBothReplicas(request);
}

v1::SearchRequest SearchOfAllText(std::string_view pattern) {
  v1::SearchRequest request;
  request.set_handle(kHandle.value());
  request.set_length(SearchedText().size());
  request.set_pattern(std::string(pattern));
  return request;
}

std::vector<std::string> SearchRequestSeeds() {
  v1::SearchRequest counted = SearchOfAllText("PAYMENT");
  counted.set_offset(30);
  counted.set_ignore_case(true);
  counted.add_also("time[a-z]+");
  counted.set_places(true);
  counted.set_counts_seconds(true);
  counted.set_limit(5);
  return {SearchOfAllText("id=7f3a").SerializeAsString(), counted.SerializeAsString()};
}

// Most mutations of a pattern inside a message would break the message. The first byte has flags.
bool FuzzPattern(std::string_view bytes) {
  if (bytes.empty()) return false;
  v1::SearchRequest request = SearchOfAllText(bytes.substr(1));
  request.set_ignore_case((bytes[0] & 1) != 0);
  request.set_invert((bytes[0] & 2) != 0);
  return SearchBothReplicas(request);
}

std::vector<std::string> PatternSeeds() {
  return {"1kelvin@\\w+ last", "0(ERROR|error): Disk (full|empty)", "2^\\{\"status\":50[0-9]\\}"};
}

bool FuzzScanRequest(std::string_view bytes) {
  v1::ScanRequest request;
  if (!request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return false;
  const ScannedChunks scanned = SearchedServer::Get().Scan(request).value();
  CHECK_LE(scanned.header.items_size(), request.items_size());
  CHECK_EQ(scanned.header.items().empty(), request.items().empty());
  const std::string text = SearchedText();
  std::string_view rest = scanned.payload.view();
  bool has_found = false;
  for (int i = 0; i < scanned.header.items_size(); ++i) {
    const v1::ScanResponse::Item& item = scanned.header.items(i);
    CHECK(item.begin() <= item.end() && item.end() <= request.items(i).length());
    CHECK_LE(item.payload_bytes(), rest.size());
    const std::string_view payload = rest.substr(0, item.payload_bytes());
    rest.remove_prefix(payload.size());
    if (!request.as_text())
      CheckFound(request.search(), item.begin(), item.found(), payload);
    else if (!payload.empty())
      CHECK_EQ(payload, text.substr(item.end() - payload.size(), payload.size()));
    CHECK(text.starts_with(item.first_bytes()));
    for (const uint64_t start : item.line_starts()) CHECK_EQ(text.at(start - 1), '\n');
    has_found |= !payload.empty();
  }
  CHECK(rest.empty());
  return has_found;
}

std::vector<std::string> ScanRequestSeeds() {
  v1::ScanRequest request;
  *request.mutable_search() = SearchOfAllText("payment");
  request.mutable_search()->set_places(true);
  v1::ScanRequest::Item& item = *request.add_items();
  item.set_handle(kHandle.value());
  item.set_length(SearchedText().size());
  item.set_epoch(kEpoch.value());
  item.set_max_range(1000);
  item.set_begins_file(true);
  std::vector<std::string> seeds = {request.SerializeAsString()};
  request.mutable_times()->set_since_ms((SearchedServer::Get().first_second() + 1) * 1000);
  request.mutable_times()->set_until_ms(request.times().since_ms() + 2000);
  seeds.push_back(request.SerializeAsString());
  request.set_as_text(true);
  seeds.push_back(request.SerializeAsString());
  return seeds;
}

}  // namespace

FuzzTarget SearchTarget() {
  return {"search",
          {{"request", SearchRequestSeeds, FuzzSearchRequest},
           {"pattern", PatternSeeds, FuzzPattern},
           {"scan", ScanRequestSeeds, FuzzScanRequest}}};
}

}  // namespace appendfs
