#include "master/calls/master_reads.h"

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "master/calls/undelivered_hosts.h"
#include "master/state/chunk_pages.h"
#include "master/state/format.h"
#include "master/state/late_ranges.h"
#include "master/state/log_listing.h"
#include "master/state/lost_names.h"
#include "master/state/reads.h"
#include "master/state/rotation_rules.h"
#include "master/state/search_plan.h"
#include "master/state/sift_planner.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// A snapshot of the tables for one request, which reports how many rows were read from it. A key
// that is missing and the start of a scan cost as much, and count too.
class CountedSnapshot final : public KeyValueReader {
 public:
  explicit CountedSnapshot(const LeaderContext& context)
      : context_(context), tables_(context.log.Snapshot()) {}
  ~CountedSnapshot() override {
    if (context_.on_rows_read) context_.on_rows_read(rows_);
  }

  absl::StatusOr<std::optional<std::string>> Get(Table table, std::string_view key) const override {
    ++rows_;
    absl::StatusOr<std::optional<std::string>> row = tables_->Get(table, key);
    if (table != Table::kInodes || !row.ok() || !*row) return row;
    if (!has_delays_) has_delays_ = AllowsStamps(*tables_);
    if (*has_delays_) return row;
    return WithLateDelays(*tables_, **std::move(row));
  }
  absl::Status Scan(
      Table table, std::string_view prefix, std::string_view from,
      const std::function<bool(std::string_view, std::string_view)>& visit) const override {
    ++rows_;
    return tables_->Scan(table, prefix, from, [&](std::string_view key, std::string_view value) {
      ++rows_;
      return visit(key, value);
    });
  }

 private:
  const LeaderContext& context_;
  const std::unique_ptr<KeyValueReader> tables_;
  mutable uint64_t rows_ = 0;
  mutable std::optional<bool> has_delays_;  // false while late ranges are still stored
};

}  // namespace

void MasterReads::FillTail(v1::Entry& entry) const {
  if (!entry.has_tail()) return;
  context_.chunks.ExpediteRecovery(ChunkHandle(entry.tail().handle()));
  context_.chunks.FillLocations(*entry.mutable_tail());
}

void MasterReads::FillChunks(v1::FilePlan& plan) const {
  if (const v1::Chunk* last = LastChunkOf(plan))
    context_.chunks.ExpediteRecovery(ChunkHandle(last->handle()));
  for (v1::Chunk& chunk : *plan.mutable_chunks()) context_.chunks.FillLocations(chunk);
  if (plan.has_last_chunk()) context_.chunks.FillLocations(*plan.mutable_last_chunk());
}

absl::StatusOr<v1::Entry> MasterReads::Read(const v1::LookupRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(CheckSession(request.client_id()));
  APPENDFS_ASSIGN_OR_RETURN(v1::Entry entry, Lookup(CountedSnapshot(context_),
                                                    InodeId(request.parent()), request.name()));
  FillTail(entry);
  return entry;
}

absl::StatusOr<v1::Entry> MasterReads::Read(const v1::GetAttributesRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(CheckSession(request.client_id()));
  const CountedSnapshot tables(context_);
  const InodeId inode(request.inode());
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, request.of_log()
                                                              ? GetCurrentFile(tables, inode)
                                                              : GetInode(tables, inode));
  APPENDFS_ASSIGN_OR_RETURN(v1::Entry entry, EntryOf(tables, record));
  FillTail(entry);
  return entry;
}

absl::StatusOr<v1::ReadLinkResponse> MasterReads::Read(const v1::ReadLinkRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(CheckSession(request.client_id()));
  v1::ReadLinkResponse response;
  APPENDFS_ASSIGN_OR_RETURN(*response.mutable_target(),
                            ReadLinkTarget(CountedSnapshot(context_), InodeId(request.inode())));
  return response;
}

absl::StatusOr<v1::ReadDirectoryResponse> MasterReads::Read(
    const v1::ReadDirectoryRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(CheckSession(request.client_id()));
  APPENDFS_ASSIGN_OR_RETURN(v1::ReadDirectoryResponse response,
                            ReadDirectoryPage(CountedSnapshot(context_), request));
  for (v1::DirectoryEntry& entry : *response.mutable_entries())
    if (entry.has_entry()) FillTail(*entry.mutable_entry());
  return response;
}

absl::StatusOr<v1::ListLogsResponse> MasterReads::Read(const v1::ListLogsRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(CheckSession(request.client_id()));
  return ListLogs(CountedSnapshot(context_), request);
}

absl::StatusOr<v1::ListLostNamesResponse> MasterReads::Read(
    const v1::ListLostNamesRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(CheckSession(request.client_id()));
  return ListLostNames(CountedSnapshot(context_), request);
}

absl::StatusOr<v1::PlanSearchResponse> MasterReads::Read(
    const v1::PlanSearchRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(CheckSession(request.client_id()));
  const CountedSnapshot tables(context_);
  std::optional<SiftSources> sources;
  if (context_.summaries != nullptr)
    sources.emplace(*context_.summaries,
                    std::bind_front(&ChunkManager::ChooseSearchedReplica, &context_.chunks),
                    std::bind_front(&ChunkManager::AddressOf, &context_.chunks));
  v1::PlanSearchResponse plan = PlanSearch(tables, request, sources ? &*sources : nullptr);
  if (request.with_hosts()) AddUndeliveredHosts(context_, tables, plan);
  for (v1::PlanSearchResponse::Directory& directory : *plan.mutable_directories())
    for (v1::DirectoryEntry& entry : *directory.mutable_listing()->mutable_entries())
      FillTail(*entry.mutable_entry());
  for (v1::FilePlan& file : *plan.mutable_files()) FillChunks(file);
  return plan;
}

absl::StatusOr<v1::GetXattrResponse> MasterReads::Read(const v1::GetXattrRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(CheckSession(request.client_id()));
  v1::GetXattrResponse response;
  APPENDFS_ASSIGN_OR_RETURN(
      *response.mutable_value(),
      GetXattr(CountedSnapshot(context_), InodeId(request.inode()), request.name()));
  return response;
}

absl::StatusOr<v1::ListXattrsResponse> MasterReads::Read(
    const v1::ListXattrsRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(CheckSession(request.client_id()));
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> names,
                            ListXattrs(CountedSnapshot(context_), InodeId(request.inode())));
  v1::ListXattrsResponse response;
  response.mutable_names()->Assign(names.begin(), names.end());
  return response;
}

absl::StatusOr<v1::StatFsResponse> MasterReads::Read(const v1::StatFsRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(CheckSession(request.client_id()));
  v1::StatFsResponse response;
  APPENDFS_ASSIGN_OR_RETURN(uint64_t files, CountInodes(CountedSnapshot(context_)));
  const ClusterSpace space = context_.chunks.space();
  response.set_files(files);
  response.set_total_bytes(space.total_bytes);
  response.set_available_bytes(space.available_bytes);
  return response;
}

absl::StatusOr<v1::FilePlan> MasterReads::ReadPlan(InodeId inode, const v1::ChunkPage& page) const {
  APPENDFS_ASSIGN_OR_RETURN(v1::FilePlan plan, GetPlanPage(CountedSnapshot(context_), inode, page));
  FillChunks(plan);
  return plan;
}

absl::StatusOr<v1::FilePlan> MasterReads::Read(const v1::GetPlanRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(CheckSession(request.client_id()));
  return ReadPlan(InodeId(request.inode()), request.page());
}

}  // namespace appendfs
