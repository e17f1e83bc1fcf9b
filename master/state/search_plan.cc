#include "master/state/search_plan.h"

#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "common/ids.h"
#include "common/log_chain.h"
#include "master/state/chunk_pages.h"
#include "master/state/log_index.h"
#include "master/state/log_listing.h"
#include "master/state/lost_names.h"
#include "master/state/reads.h"
#include "master/state/rotation_rules.h"
#include "master/state/sift_planner.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr int kMaxPlanItems = kMaxPage;  // entries, files and chunks
// 4 GiB. The requests of a larger file are few in comparison with its bytes.
constexpr uint32_t kMaxPlannedChunks = 64;
constexpr uint32_t kMaxPrunedPages = 16;  // of names; a larger directory has no summary

using PlannedDirectory = v1::PlanSearchResponse::Directory;

// Plans one directory. All methods return an error if it needs several pages.
class DirectoryPlanner {
 public:
  DirectoryPlanner(const KeyValueReader& tables, const v1::PlanSearchRequest& request,
                   InodeId inode, const v1::PlanSearchRequest::Subset* subset)
      : tables_(tables), request_(request), inode_(inode), subset_(subset) {}

  absl::StatusOr<PlannedDirectory> Run();
  int items() const { return items_; }

 private:
  absl::Status Count(int items, bool is_complete) {
    items_ += items;
    if (is_complete && items_ <= kMaxPlanItems) return absl::OkStatus();
    return MakeError(v1::TOO_LARGE, "the directory needs several pages");
  }
  absl::Status AddLog(InodeId log, const std::string& name, uint64_t since_ns);
  absl::StatusOr<v1::ListLogsResponse::Log> ListOne(v1::ListLogsRequest request,
                                                    v1::ListLogsRequest::Query query);
  absl::StatusOr<v1::ReadDirectoryResponse> List() const;

  const KeyValueReader& tables_;
  const v1::PlanSearchRequest& request_;
  const InodeId inode_;
  const v1::PlanSearchRequest::Subset* const subset_;  // may be null
  PlannedDirectory plan_;
  int items_ = 1;
};

absl::StatusOr<PlannedDirectory> DirectoryPlanner::Run() {
  APPENDFS_ASSIGN_OR_RETURN(const v1::Entry own, GetEntry(tables_, inode_));
  *plan_.mutable_attributes() = own.attributes();
  plan_.set_is_pruned(subset_ != nullptr && subset_->ctime_ns() == own.attributes().ctime_ns());
  APPENDFS_ASSIGN_OR_RETURN(*plan_.mutable_listing(), List());
  APPENDFS_RETURN_IF_ERROR(Count(plan_.listing().entries_size(), plan_.listing().end()));
  if (!request_.with_logs()) return std::move(plan_);

  std::set<InodeId> current;
  for (const v1::DirectoryEntry& entry : plan_.listing().entries()) {
    const v1::Attributes& file = entry.entry().attributes();
    if (entry.type() == v1::REGULAR && !file.rotated() && current.insert(LogIdOf(file)).second)
      APPENDFS_RETURN_IF_ERROR(AddLog(LogIdOf(file), entry.name(), request_.since_ns()));
  }
  for (InodeId log; !plan_.is_pruned();) {
    APPENDFS_ASSIGN_OR_RETURN(log, NextIndexedLog(tables_, inode_, InodeId(log.value() + 1)));
    if (!log) break;
    if (!current.contains(log)) APPENDFS_RETURN_IF_ERROR(AddLog(log, "", /*since_ns=*/0));
  }
  v1::ListLostNamesRequest lost;
  lost.set_inode(inode_.value());
  lost.set_from_sequence(request_.from_sequence());
  APPENDFS_ASSIGN_OR_RETURN(*plan_.mutable_lost(), ListLostNames(tables_, lost));
  APPENDFS_RETURN_IF_ERROR(
      Count(plan_.lost().names_size() + plan_.lost().components_size(), !plan_.lost().has_more()));
  return std::move(plan_);
}

absl::StatusOr<v1::ListLogsResponse::Log> DirectoryPlanner::ListOne(
    v1::ListLogsRequest request, v1::ListLogsRequest::Query query) {
  request.set_inode(inode_.value());
  *request.add_queries() = std::move(query);
  APPENDFS_ASSIGN_OR_RETURN(v1::ListLogsResponse listed, ListLogs(tables_, request));
  plan_.mutable_logs()->set_is_indexed(listed.is_indexed());
  v1::ListLogsResponse::Log& log = *listed.mutable_logs(0);
  APPENDFS_RETURN_IF_ERROR(Count(log.files_size(), !log.has_more()));
  return std::move(log);
}

absl::Status DirectoryPlanner::AddLog(InodeId log, const std::string& name, uint64_t since_ns) {
  v1::ListLogsRequest range;
  range.set_since_ns(since_ns);
  range.set_until_ns(request_.until_ns());
  v1::ListLogsRequest::Query query;
  query.set_log_id(log.value());
  query.set_name(name);
  APPENDFS_ASSIGN_OR_RETURN(v1::ListLogsResponse::Log files, ListOne(range, query));
  v1::ListLogsResponse::Log& earlier = *plan_.mutable_earlier()->add_logs();
  const uint64_t offset =
      files.files().empty() ? 0 : files.files().rbegin()->entry().attributes().log_offset();
  if (offset > 0) {
    query.clear_name();
    query.set_from_offset(offset - 1);
    query.set_before_offset(offset);
    APPENDFS_ASSIGN_OR_RETURN(earlier, ListOne({}, query));
  }
  plan_.add_log_ids(log.value());
  *plan_.mutable_logs()->add_logs() = std::move(files);
  return absl::OkStatus();
}

absl::StatusOr<v1::ReadDirectoryResponse> DirectoryPlanner::List() const {
  v1::ReadDirectoryRequest list;
  list.set_inode(inode_.value());
  list.set_with_entries(!plan_.is_pruned());
  list.set_skips_rotated(request_.skips_rotated() || (plan_.is_pruned() && request_.with_logs()));
  if (!plan_.is_pruned()) return ReadDirectoryPage(tables_, list);
  const absl::flat_hash_set<uint64_t> wanted(subset_->entries().begin(), subset_->entries().end());
  v1::ReadDirectoryResponse kept;
  for (uint32_t pages = 0; !kept.end() && pages < kMaxPrunedPages; ++pages) {
    APPENDFS_ASSIGN_OR_RETURN(v1::ReadDirectoryResponse page, ReadDirectoryPage(tables_, list));
    kept.set_parent(page.parent());
    kept.set_end(page.end());
    if (!page.end()) list.set_after(page.entries().rbegin()->name());
    for (v1::DirectoryEntry& entry : *page.mutable_entries()) {
      if (entry.type() == v1::REGULAR && !wanted.contains(entry.inode())) continue;
      if (kept.entries_size() == kMaxPlanItems) return v1::ReadDirectoryResponse();
      APPENDFS_ASSIGN_OR_RETURN(*entry.mutable_entry(), GetEntry(tables_, InodeId(entry.inode())));
      *kept.add_entries() = std::move(entry);
    }
  }
  return kept;
}

// Returns the items that it has read.
int PlanDirectory(const KeyValueReader& tables, const v1::PlanSearchRequest& request, int index,
                  PlannedDirectory& plan) {
  if (plan.is_pruned()) return 1 + plan.listing().entries_size();
  DirectoryPlanner planner(tables, request, InodeId(request.directories(index)),
                           index < request.subsets_size() ? &request.subsets(index) : nullptr);
  absl::StatusOr<PlannedDirectory> whole = planner.Run();
  plan.set_is_large(HasReason(whole.status(), v1::TOO_LARGE));
  if (whole.ok()) plan.Swap(&*whole);
  if (whole.ok() && whole->has_summary()) plan.mutable_summary()->Swap(whole->mutable_summary());
  return planner.items();
}

}  // namespace

v1::PlanSearchResponse PlanSearch(const KeyValueReader& tables,
                                  const v1::PlanSearchRequest& request,
                                  const SiftSources* sources) {
  std::optional<SiftPlanner> sift;
  if (sources != nullptr && request.has_summarize())
    if (const auto index = GetNumber(tables, layout::kAppliedIndexKey); index.ok())
      sift.emplace(*sources, tables, *index, request);
  v1::PlanSearchResponse response;
  int items = 0;
  for (int i = 0; i < request.directories_size() && items < kMaxPlanItems; ++i) {
    PlannedDirectory& plan = *response.add_directories();
    if (sift)
      plan.set_is_pending(
          HasReason(sift->Add(InodeId(request.directories(i)), plan), v1::NOT_READY));
    if (!plan.is_pending()) items += PlanDirectory(tables, request, i, plan);
    if (plan.is_pending() || (sift && sift->is_full())) items = kMaxPlanItems;
  }
  if (sift) sift->AddLists(response);
  v1::ChunkPage page;
  page.set_limit(kMaxPlannedChunks);
  for (const uint64_t inode : request.files()) {
    if (items >= kMaxPlanItems) break;
    v1::FilePlan plan = GetPlanPage(tables, InodeId(inode), page).value_or(v1::FilePlan());
    items += std::max(plan.chunks_size(), 1);
    *response.add_files() = plan.has_last_chunk() ? v1::FilePlan() : std::move(plan);
  }
  return response;
}

}  // namespace appendfs
