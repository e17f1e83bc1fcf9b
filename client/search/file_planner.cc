#include "client/search/file_planner.h"

#include <algorithm>

#include "client/meta/file_status.h"
#include "client/search/entry_completion.h"
#include "common/interruption.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

// A response has up to 2 MiB, and one thread of the server makes it.
constexpr size_t kChunksPerScan = 512, kScansPerServer = 2, kScansPerRound = 16;
constexpr uint64_t kMaxHeldBytes = 64 << 20;
// What a scan may cover of one file. The requests of a longer range run in parallel instead.
constexpr uint64_t kMaxSearchedBytes = 64 << 20;
// A server ends a scan after a tenth of a second. One that takes longer is used again only for
// chunks without another replica, as on a slow link, and then gets the second timeout.
constexpr std::chrono::milliseconds kFirstScanTimeout{500}, kLastScanTimeout{10'000};

// The same replica comes first in each search, so that a repeated one finds its page cache warm.
void OrderReplicas(v1::Chunk& chunk) {
  auto& replicas = *chunk.mutable_replicas();
  if (replicas.empty()) return;
  std::sort(replicas.pointer_begin(), replicas.pointer_end(),
            [](const auto* a, const auto* b) { return a->server_id() < b->server_id(); });
  const auto first = static_cast<int>(chunk.handle() % static_cast<uint64_t>(replicas.size()));
  std::rotate(replicas.pointer_begin(), replicas.pointer_begin() + first, replicas.pointer_end());
}

uint64_t HeldBytes(const ScannedFile::Chunk& chunk) {
  return chunk.payload.size() + 4 * sizeof(uint64_t) * chunk.answer.span_begins_size();
}

bool IsValid(const v1::ScanResponse::Item& answer, uint64_t length, std::string_view payload) {
  const v1::SearchResponse& found = answer.found();
  return !answer.has_failed() && answer.begin() <= answer.end() && answer.end() <= length &&
         found.searched() <= answer.end() - answer.begin() &&
         payload.size() == answer.payload_bytes() &&
         payload.size() <= answer.end() - answer.begin() && Crc32c(payload) == found.crc32c() &&
         uint64_t{found.head()} + found.tail() <= payload.size() &&
         answer.span_lengths_size() == answer.span_begins_size() &&
         answer.span_seconds_size() == answer.span_begins_size() &&
         answer.span_written_ms_size() == answer.span_begins_size();
}

}  // namespace

FilePlanner::FilePlanner(SearchQueries& cluster, std::shared_ptr<SearchLoad> load,
                         v1::ScanRequest request, const std::vector<Input>& files,
                         uint64_t text_bytes)
    : cluster_(cluster),
      load_(std::move(load)),
      request_(std::move(request)),
      text_bytes_(text_bytes) {
  for (const Input& file : files)
    if (indexes_.emplace(file.inode, items_.size()).second) items_.push_back({file});
}

absl::StatusOr<std::shared_ptr<File>> FilePlanner::Take(InodeId inode, PlannedFile::Opener open,
                                                        bool grows) {
  absl::MutexLock lock(&mutex_);
  const auto index = indexes_.find(inode);
  if (index == indexes_.end()) return nullptr;
  Item& item = items_[index->second];
  if (!item.is_planned) APPENDFS_RETURN_IF_ERROR(PlanFrom(index->second));
  while (item.scanned && item.unscanned > 0) {
    if (*held_bytes_ >= kMaxHeldBytes) item.scanned.reset();
    if (item.scanned) APPENDFS_RETURN_IF_ERROR(ScanFrom(index->second));
  }
  item.chunks = {};
  if (!item.scanned) return nullptr;
  return std::make_shared<PlannedFile>(std::move(item.scanned), std::move(open), grows);
}

absl::Status FilePlanner::PlanFrom(size_t first) {
  v1::PlanSearchRequest request;
  for (size_t i = first; i < items_.size() && !items_[i].is_planned &&
                         request.files_size() < SearchQueries::kFilesPerPlan;
       ++i)
    request.add_files(items_[i].input.inode.value());
  const int asked = request.files_size();
  APPENDFS_ASSIGN_OR_RETURN(auto response, cluster_.PlanSearch(std::move(request)));
  std::vector<v1::Entry> entries;
  for (int i = 0; i < std::min(asked, response.files_size()); ++i)
    entries.push_back(EntryOfPlan(response.files(i)));
  std::vector<CompletedEntry> completed = CompleteEntries(cluster_, entries);
  for (size_t i = 0; i < completed.size(); ++i) {
    auto& [status, newer_plan] = completed[i];
    items_[first + i].is_planned = true;
    if (!status.ok() || status->inode != items_[first + i].input.inode) continue;
    // A size is valid only for the chunks that it was found with. In an older plan it could reach
    // past a seal, into bytes that a lagging replica has and the file does not.
    AddPlan(first + i, newer_plan ? *newer_plan : *response.mutable_files(static_cast<int>(i)),
            *status);
  }
  return InterruptionStatus();
}

void FilePlanner::AddPlan(size_t index, v1::FilePlan& plan, FileStatus status) {
  Item& item = items_[index];
  const bool is_whole = item.input.max_size.value_or(status.size) == status.size;
  if (item.input.max_size > status.size) return;
  status.size = item.input.max_size.value_or(status.size);
  ScannedFile file{status, plan.is_final() && is_whole, request_.as_text()};
  if (request_.has_times()) file.times = request_.times();
  uint64_t end = 0;
  for (v1::Chunk& chunk : *plan.mutable_chunks()) {
    if (end == status.size) break;
    const uint64_t rest = status.size - end;
    const uint64_t length = chunk.state() == v1::SEALED ? std::min(chunk.length(), rest) : rest;
    const uint64_t most = chunk.state() == v1::OPEN ? chunk.capacity() : chunk.length();
    if (chunk.base_offset() != end || length > most || chunk.tier() == v1::TIER_COLD) return;
    if (length == 0) continue;
    file.chunks.push_back({end, length});
    OrderReplicas(item.chunks.emplace_back(std::move(chunk)));
    end += length;
  }
  if (end != status.size) return;
  item.scanned.reset(new ScannedFile(std::move(file)), [held = held_bytes_](ScannedFile* done) {
    for (const ScannedFile::Chunk& chunk : done->chunks) *held -= HeldBytes(chunk);
    delete done;
  });
  item.unscanned = item.chunks.size();
  for (size_t i = 0; i < item.chunks.size(); ++i) Assign({index, i});
}

void FilePlanner::Assign(ChunkKey key) {
  Item& item = items_[key.first];
  if (!item.scanned) return;
  const std::string* best = nullptr;
  for (const v1::ServerAddress& replica : item.chunks[key.second].replicas()) {
    const std::string& address = replica.address();
    if (address.empty() || failed_servers_.contains(address)) continue;
    if (best == nullptr || (load_->HasFailed(*best) && !load_->HasFailed(address))) best = &address;
  }
  if (best == nullptr)
    item.scanned.reset();
  else
    queues_[*best].insert(key);
}

void FilePlanner::AddToRequest(ChunkKey key, v1::ScanRequest& request) const {
  const Item& item = items_[key.first];
  const v1::Chunk& chunk = item.chunks[key.second];
  v1::ScanRequest::Item& added = *request.add_items();
  added.set_handle(chunk.handle());
  added.set_length(item.scanned->chunks[key.second].length);
  if (chunk.state() != v1::SEALED) added.set_epoch(chunk.epoch());
  added.set_grant(chunk.grant());
  const uint64_t later_bytes = item.scanned->status.size - chunk.base_offset() - added.length();
  added.set_max_range(request_.as_text() ? text_bytes_ - std::min(text_bytes_, later_bytes)
                                         : kMaxSearchedBytes / item.chunks.size());
  added.set_begins_file(key.second == 0);
  added.set_delay_seconds(item.scanned->status.delay_seconds);
}

absl::Status FilePlanner::ScanFrom(size_t first) {
  struct Batch {
    std::string address;
    std::vector<ChunkKey> keys = {};
  };
  std::map<ChunkKey, Batch> batches;  // the most urgent first
  for (auto& [address, queue] : queues_) {
    std::vector<ChunkKey> keys;
    for (auto key = queue.lower_bound({first, 0});
         key != queue.end() && keys.size() < kScansPerServer * kChunksPerScan; ++key)
      if (items_[key->first].scanned) keys.push_back(*key);
    // A response covers the first items, so the requests take turns.
    for (size_t i = 0; i < keys.size(); ++i)
      batches.try_emplace(keys[i % kScansPerServer], Batch{address})
          .first->second.keys.push_back(keys[i]);
  }
  std::vector<SearchQueries::Scan> scans;
  for (const auto& [key, batch] : batches) {
    if (scans.size() == kScansPerRound || (key.first != first && *held_bytes_ > kMaxHeldBytes / 2))
      break;
    SearchQueries::Scan& scan = scans.emplace_back(SearchQueries::Scan{
        batch.address, request_,
        load_->HasFailed(batch.address) ? kLastScanTimeout : kFirstScanTimeout});
    for (const ChunkKey& one : batch.keys) AddToRequest(one, scan.request);
  }
  cluster_.ScanChunks(scans);
  APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
  auto batch = batches.begin();
  for (SearchQueries::Scan& scan : scans) TakeResponse(scan, batch++->second.keys);
  return absl::OkStatus();
}

void FilePlanner::TakeResponse(SearchQueries::Scan& scan, const std::vector<ChunkKey>& keys) {
  std::set<ChunkKey>& queue = queues_[scan.address];
  if (!scan.status.ok() || scan.response.items().empty()) {
    load_->NoteFailure(scan.address);
    if (scan.timeout == kLastScanTimeout) failed_servers_.insert(scan.address);
    for (const ChunkKey& key : std::exchange(queue, {})) Assign(key);
    return;
  }
  std::string_view rest = scan.payload.view();
  for (int i = 0; i < scan.response.items_size() && std::cmp_less(i, keys.size()); ++i) {
    const ChunkKey key = keys[static_cast<size_t>(i)];
    v1::ScanResponse::Item& answer = *scan.response.mutable_items(i);
    const std::string_view payload = rest.substr(0, answer.payload_bytes());
    rest.remove_prefix(payload.size());
    Item& item = items_[key.first];
    // The chunk has gone to another replica if this server has failed another request.
    if (queue.erase(key) == 0 || !item.scanned) continue;
    ScannedFile::Chunk& chunk = item.scanned->chunks[key.second];
    if (!IsValid(answer, chunk.length, payload)) {
      for (v1::ServerAddress& replica : *item.chunks[key.second].mutable_replicas())
        if (replica.address() == scan.address) replica.clear_address();
      Assign(key);
      continue;
    }
    chunk.answer = std::move(answer);
    chunk.payload = Buffer::From(std::string(payload));  // a slice would keep the whole response
    *held_bytes_ += HeldBytes(chunk);
    --item.unscanned;
  }
}

}  // namespace appendfs
