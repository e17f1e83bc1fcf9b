// Fuzzes both ends of a search's plan: the request at the master, and the responses of the master
// and the chunkservers at the client.

#include <glog/logging.h>

#include <algorithm>

#include "client/meta/file_status.h"
#include "client/search/directory_plan.h"
#include "client/search/file_planner.h"
#include "common/log_chain.h"
#include "common/util/crc32c.h"
#include "master/state/format.h"
#include "master/state/log_index.h"
#include "master/state/lost_names.h"
#include "master/state/rotation_rules.h"
#include "master/state/search_plan.h"
#include "master/tables/layout.h"
#include "master/tables/overlay.h"
#include "master/tables/records.h"
#include "tests/fuzz/fuzz_target.h"
#include "tests/master/memory_tables.h"

namespace appendfs {
namespace {

constexpr std::string_view kPlannedText = "a line\nanother line\n";
constexpr uint64_t kFirstPlanned = 2, kLastPlanned = 4;  // inodes; also the second of each file
constexpr uint64_t kPlannedSecondNs = 1'000'000'000;

// One file of the log /app.log. Built from records, as in backup_fuzz.cc.
void AddPlannedFile(KeyValueTransaction& tables, uint64_t inode) {
  v1::InodeRecord file;
  v1::Attributes& attributes = *file.mutable_attributes();
  attributes.set_inode(inode);
  attributes.set_type(v1::REGULAR);
  attributes.set_nlink(1);
  attributes.set_sealed_bytes(kPlannedText.size());
  attributes.set_rotated(inode != kLastPlanned);
  attributes.set_log_id(kFirstPlanned);
  attributes.set_log_offset((inode - kFirstPlanned) * kPlannedText.size());
  attributes.set_log_time_ns(inode * kPlannedSecondNs);
  file.set_chunk_count(1);
  file.set_tail_handle(inode);
  file.set_tail_sealed(true);
  PutInode(tables, file);
  v1::DentryRecord entry;
  entry.set_inode(inode);
  entry.set_type(v1::REGULAR);
  const std::string name = attributes.rotated() ? WithRotationStamp("app.log", inode) : "app.log";
  PutRecord(tables, Table::kDentries, layout::DentryKey(kRootInode, name), entry);
  v1::ChunkRecord chunk;
  chunk.mutable_chunk()->set_handle(inode);
  chunk.mutable_chunk()->set_inode(inode);
  chunk.mutable_chunk()->set_state(v1::SEALED);
  chunk.mutable_chunk()->set_length(kPlannedText.size());
  PutChunk(tables, chunk);
  CHECK(RecordLostName(tables, kRootInode, "old.log", file, v1::LostName::RENAMED, 1).ok());
}

const KeyValueReader& PlannedTables() {
  static const DurableTables* const stored = [] {
    std::unique_ptr<DurableTables> made = MakeMemoryTables();
    Overlay tables(made.get());
    CHECK(FormatIfEmpty(tables, 1).value());
    PutNumber(tables, layout::kIncarnationKey, 1);
    CHECK(TakeOverReaderTables(tables, 1, 1).ok());
    for (uint64_t inode = kFirstPlanned; inode <= kLastPlanned; ++inode)
      AddPlannedFile(tables, inode);
    CHECK(AdvanceLogIndex(tables, kRootInode).ok());
    CHECK(made->Commit(tables).ok());
    return made.release();
  }();
  return *stored;
}

bool FuzzPlanRequest(std::string_view bytes) {
  v1::PlanSearchRequest request;
  if (!request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return false;
  const v1::PlanSearchResponse plan = PlanSearch(PlannedTables(), request);
  CHECK_EQ(plan.directories().empty() && plan.files().empty(),
           request.directories().empty() && request.files().empty());
  bool has_logs = false;
  for (int i = 0; i < plan.directories_size(); ++i) {
    const v1::PlanSearchResponse::Directory& directory = plan.directories(i);
    CHECK_EQ(directory.has_attributes(), request.directories(i) == kRootInode.value());
    CHECK_EQ(directory.logs().logs_size(), directory.log_ids_size());
    CHECK_EQ(directory.earlier().logs_size(), directory.log_ids_size());
    has_logs |= directory.logs().is_indexed();
  }
  for (int i = 0; i < plan.files_size(); ++i) {
    const bool exists = request.files(i) >= kFirstPlanned && request.files(i) <= kLastPlanned;
    CHECK_EQ(plan.files(i).attributes().inode(), exists ? request.files(i) : 0);
    CHECK_EQ(plan.files(i).chunks_size(), exists ? 1 : 0);
  }
  return has_logs;
}

v1::PlanSearchRequest PlanOfEverything() {
  v1::PlanSearchRequest request;
  request.add_directories(kRootInode.value());
  request.set_skips_rotated(true);
  request.set_with_logs(true);
  request.set_since_ns(kLastPlanned * kPlannedSecondNs);
  request.add_files(kFirstPlanned);
  return request;
}

std::vector<std::string> PlanRequestSeeds() { return {PlanOfEverything().SerializeAsString()}; }

// Servers that give the same responses to all requests. They have nothing but plans and scans.
class RepeatingCluster final : public ReadingClient, public LogQueries, public SearchQueries {
 public:
  RepeatingCluster() : ReadingClient(static_cast<Client&>(*this)) {}

  absl::StatusOr<v1::PlanSearchResponse> PlanSearch(v1::PlanSearchRequest request) override {
    // The real client refuses a plan without an item.
    if (request.files().empty() ? plan.directories().empty() : plan.files().empty()) return Fail();
    return plan;
  }
  std::vector<absl::StatusOr<FileStatus>> AddLengths(
      const std::vector<v1::Entry>& entries) override {
    std::vector<absl::StatusOr<FileStatus>> statuses;
    for (const v1::Entry& entry : entries) statuses.emplace_back(StatusAtMaster(entry));
    return statuses;
  }
  void ScanChunks(std::vector<Scan>& scans) override {
    for (Scan& one : scans) {
      one.response = scan;
      one.payload = Buffer::From(std::string(kPlannedText));
    }
  }

  InodeId root() const override { return kRootInode; }
  absl::StatusOr<FileStatus> Stat(InodeId) override { return Fail(); }
  absl::StatusOr<FileStatus> Lookup(InodeId, std::string_view) override { return Fail(); }
  absl::StatusOr<DirectoryPage> ReadDirectory(InodeId, std::string_view, uint32_t, bool) override {
    return Fail();
  }
  absl::StatusOr<DirectoryPage> ListEntries(v1::ReadDirectoryRequest, bool) override {
    return Fail();
  }
  absl::StatusOr<v1::ListLogsResponse> ListLogs(v1::ListLogsRequest) override { return Fail(); }
  absl::StatusOr<v1::ListLostNamesResponse> ListLostNames(v1::ListLostNamesRequest) override {
    return Fail();
  }
  static absl::Status Fail() { return MakeError(v1::NOT_SUPPORTED, "not in the plan"); }

  v1::PlanSearchResponse plan;
  v1::ScanResponse scan;
};

// Asks what the selection of logs asks. Returns true if the plan has the log.
bool UseDirectoryPlan(RepeatingCluster& cluster) {
  const v1::PlanSearchRequest range = PlanOfEverything();
  DirectoryPlan plan(cluster, cluster, cluster,
                     {.logs = TimeRange{range.since_ns()}, .skips_old_files = true});
  if (!plan.Fetch({{"/", FollowTarget::Kind::kTree}}).ok()) return false;
  for (const InodeId inode : plan.directories()) {
    const DirectoryPage page = plan.ReadDirectory(inode, "", 0, /*with_status=*/true).value();
    CHECK(std::ranges::is_sorted(page.entries, {}, &DirectoryEntry::name));
  }
  v1::ListLogsRequest logs;
  logs.set_inode(kRootInode.value());
  v1::ListLogsRequest::Query& query = *logs.add_queries();
  query.set_log_id(kFirstPlanned);
  query.set_from_offset(kPlannedText.size() - 1);
  plan.ListLogs(logs).IgnoreError();  // of the file before the range
  query.clear_from_offset();
  query.set_name("app.log");
  logs.set_since_ns(TimeRange{range.since_ns()}.first_arrival_ns());
  return plan.ListLogs(logs).ok() && plan.Lookup(kRootInode, "app.log").ok();
}

// Asks what a search asks of a file. Returns true if the scan has its text.
bool UsePlannedFile(RepeatingCluster& cluster, bool as_text) {
  v1::ScanRequest request;
  request.set_as_text(as_text);
  const TimeRange range{kFirstPlanned * kPlannedSecondNs};
  *request.mutable_times() = range.ToQuery();
  const InodeId inode(kFirstPlanned);
  FilePlanner planner(cluster, std::make_shared<SearchLoad>(), request, {{inode}});
  const auto file = std::static_pointer_cast<PlannedFile>(
      planner.Take(inode, RepeatingCluster::Fail).value_or(nullptr));
  if (!file) return false;
  const uint64_t size = file->Size().value();
  if (const auto found = file->SelectByTime(size, {}, range, /*with_times=*/true); found.ok())
    for (const ByteRange& bytes : found->ranges)
      CHECK(bytes.begin < bytes.end && bytes.end <= size);
  for (const uint64_t offset : {uint64_t{0}, size / 2, size}) {
    if (const auto part = file->FindPart({offset, size}))
      CHECK_LE(part->answer.searched(), size - offset);
    if (const auto times = file->AppendTimes(FileOffset(offset), FileOffset(size)); times.ok())
      for (const AppendTime& time : *times) CHECK_LE(time.end.bytes(), size);
    if (const auto text = file->Read(FileOffset(offset), size); text.ok())
      CHECK_EQ(text->size(), size - offset);
  }
  return file->FirstBytes() && file->StartsLine(size) &&
         (as_text ? file->Read(FileOffset(0), size).ok() : file->HasSearched({0, size}));
}

// The input is a byte with the length of a ScanResponse, that response, and a PlanSearchResponse.
bool FuzzPlanResponses(std::string_view bytes) {
  if (bytes.empty()) return false;
  const std::string scan(bytes.substr(1, static_cast<uint8_t>(bytes[0])));
  RepeatingCluster cluster;
  if (!cluster.scan.ParseFromString(scan) ||
      !cluster.plan.ParseFromString(std::string(bytes.substr(1 + scan.size()))))
    return false;
  for (v1::ScanResponse::Item& item : *cluster.scan.mutable_items())
    item.mutable_found()->set_crc32c(Crc32c(kPlannedText.substr(0, item.payload_bytes())));
  const bool results[] = {UseDirectoryPlan(cluster), UsePlannedFile(cluster, /*as_text=*/true),
                          UsePlannedFile(cluster, /*as_text=*/false)};
  return std::ranges::all_of(results, std::identity());
}

std::vector<std::string> PlanResponseSeeds() {
  v1::PlanSearchResponse plan = PlanSearch(PlannedTables(), PlanOfEverything());
  for (const char* const address : {"a", "b"})
    plan.mutable_files(0)->mutable_chunks(0)->add_replicas()->set_address(address);
  v1::ScanResponse scan;
  v1::ScanResponse::Item& item = *scan.add_items();
  item.set_end(kPlannedText.size());
  item.add_line_starts(item.end());
  item.set_first_bytes(std::string(kPlannedText));
  item.add_span_begins(0);
  item.add_span_lengths(item.end());
  item.add_span_seconds(kFirstPlanned);
  item.add_span_written_ms(kFirstPlanned * 1000);
  item.mutable_selection()->add_begins(0);
  item.mutable_selection()->add_ends(item.end());
  item.mutable_selection()->set_end(item.end());
  item.mutable_found()->set_searched(item.end());
  item.set_payload_bytes(static_cast<uint32_t>(item.end()));
  return {static_cast<char>(scan.ByteSizeLong()) + scan.SerializeAsString() +
          plan.SerializeAsString()};
}

}  // namespace

FuzzTarget SearchPlanTarget() {
  return {"search_plan",
          {{"request", PlanRequestSeeds, FuzzPlanRequest},
           {"responses", PlanResponseSeeds, FuzzPlanResponses}}};
}

}  // namespace appendfs
