#include "client/search/directory_plan.h"

#include <algorithm>
#include <climits>
#include <iterator>
#include <set>
#include <span>
#include <utility>

#include "client/follow/log_files.h"
#include "client/follow/name_cache.h"
#include "client/meta/file_status.h"
#include "client/meta/path.h"
#include "client/search/entry_completion.h"
#include "common/log_chain.h"

namespace appendfs {
namespace {

constexpr int kDirectoriesPerPlan = 2048;
// The largest directory with a summary needs 32 requests until the master has read it.
constexpr int kMaxPendingPlans = 64;
constexpr std::string_view kAllLevels = "**";

FileStatus StatusOfAttributes(const v1::Attributes& attributes) {
  v1::Entry entry;
  *entry.mutable_attributes() = attributes;
  return StatusAtMaster(entry);
}

DirectoryPage PageAfter(const DirectoryPage& all, std::string_view after) {
  const auto first = std::ranges::upper_bound(all.entries, after, {}, &DirectoryEntry::name);
  return {{first, all.entries.end()}, /*end=*/true, all.parent};
}

}  // namespace

absl::Status DirectoryPlan::Fetch(const std::vector<FollowTarget>& targets) {
  using Kind = FollowTarget::Kind;
  bool needs_rotated = false;
  may_prune_ = options_.filter && options_.filter->prunes;
  std::vector<Visit> visits;
  for (const auto& [path, kind] : targets) {
    Visit visit{root()};
    for (std::string& name : PathComponents(path))
      if (name != ".") visit.steps.push_back(std::move(name));
    const bool is_tree = kind == Kind::kTree || kind == Kind::kTrees;
    needs_rotated |= (is_tree && !options_.skips_old_files) ||
                     (HasWildcard(path) && MayMatchStamp(visit.steps.back()));
    if (is_tree) visit.steps.emplace_back(kAllLevels);
    if (is_tree || kind == Kind::kPattern)
      APPENDFS_RETURN_IF_ERROR(BeginVisit(std::move(visit), visits));
  }
  request_.set_skips_rotated(!needs_rotated);
  if (options_.logs) {
    request_.set_with_logs(true);
    request_.set_since_ns(options_.logs->first_arrival_ns());
    request_.set_from_sequence(FirstLostSequence(*options_.logs));
  }
  // Two directories may have been inside each other, one after the other.
  std::set<Visit> seen;
  while (!visits.empty()) {
    APPENDFS_RETURN_IF_ERROR(FetchAll(visits));
    for (const Visit& visit : std::exchange(visits, {}))
      if (seen.insert(visit).second) AddVisitsBelow(visit, visits);
  }
  return FetchRemaining();
}

absl::Status DirectoryPlan::BeginVisit(Visit visit, std::vector<Visit>& visits) {
  for (auto& [inode, steps] = visit; !HasWildcard(steps.front()); steps.pop_front()) {
    const absl::StatusOr<FileStatus> found = Lookup(inode, steps.front());
    if (IsTransient(found.status()) || HasReason(found.status(), v1::INTERRUPTED))
      return found.status();
    // A path that the plan cannot follow to a directory may select files of a tree.
    may_prune_ &= found.ok() ? found->type == v1::DIRECTORY : steps.front() != "..";
    // The caller meets any other problem again, and reports it with its path.
    if (!found.ok() || found->type != v1::DIRECTORY) return absl::OkStatus();
    ancestor_names_[{inode, steps.front()}] = *found;
    inode = found->inode;
    ancestors_[inode] = *found;
  }
  visits.push_back(std::move(visit));
  return absl::OkStatus();
}

void DirectoryPlan::AddVisitsBelow(const Visit& visit, std::vector<Visit>& visits) {
  const Directory* const directory = Find(visit.directory);
  if (directory == nullptr) return;
  const bool is_deep = visit.steps.front() == kAllLevels;
  Visit rest{visit.directory, {visit.steps.begin() + 1, visit.steps.end()}};
  if (rest.steps.empty() && !is_deep) return;
  if (is_deep && !rest.steps.empty()) AddVisitsBelow(rest, visits);
  const NameScope scope{.name = visit.steps.front(), .is_glob = HasWildcard(visit.steps.front())};
  may_prune_ &= visit.steps.front() != "..";
  for (const DirectoryEntry& entry : directory->listing.entries) {
    may_prune_ &= is_deep || entry.type != v1::SYMLINK || !scope.Selects(entry.name);
    if (entry.type == v1::DIRECTORY &&
        (is_deep ? !options_.enters || options_.enters(entry.name) : scope.Selects(entry.name)))
      visits.push_back({entry.inode, is_deep ? visit.steps : rest.steps});
  }
}

absl::Status DirectoryPlan::FetchAll(const std::vector<Visit>& visits) {
  // A search reads the files of the directories that its paths end in. It needs all names of those
  // in which it matches a pattern.
  Subsets passed, matched, trees;
  for (const Visit& visit : visits) {
    const bool is_last = options_.filter && visit.steps.size() == 1;
    const bool is_tree = is_last && may_prune_ && visit.steps.front() == kAllLevels;
    const Directory* const known = Find(visit.directory);
    if (known == nullptr || (known->plan.is_pruned() && !is_tree))
      (is_tree ? trees : is_last ? matched : passed)[visit.directory];
  }
  std::erase_if(trees, [&](const auto& tree) {
    return passed.contains(tree.first) ? matched.insert(tree), true : matched.contains(tree.first);
  });
  std::erase_if(passed, [&](const auto& one) { return matched.contains(one.first); });
  APPENDFS_RETURN_IF_ERROR(FetchPages(std::move(passed), request_));
  if (!options_.filter) return absl::OkStatus();
  v1::PlanSearchRequest request = request_;
  v1::PlanSearchRequest::Summarize& summarize = *request.mutable_summarize();
  const UserCredentials& user = options_.filter->user;
  summarize.set_uid(user.uid);
  summarize.set_gid(user.gid);
  summarize.mutable_groups()->Add(user.groups.begin(), user.groups.end());
  summarize.set_has_times(options_.logs && options_.logs->is_set());
  summarize.set_has_end(options_.logs && options_.logs->until_ns != 0);
  APPENDFS_RETURN_IF_ERROR(FetchPages(std::move(matched), request));
  summarize.set_prunes(true);
  return FetchPages(std::move(trees), request);
}

absl::Status DirectoryPlan::FetchPages(Subsets wanted, const v1::PlanSearchRequest& options) {
  for (int pending = 0; !wanted.empty();) {
    v1::PlanSearchRequest request = options;
    if (pending == kMaxPendingPlans) request.clear_summarize();
    const bool has_subsets = wanted.begin()->second.ctime_ns() != 0;
    for (const auto& [inode, subset] : wanted) {
      request.add_directories(inode.value());
      if (has_subsets) *request.add_subsets() = subset;
      if (request.directories_size() == kDirectoriesPerPlan) break;
    }
    APPENDFS_ASSIGN_OR_RETURN(auto response, cluster_.PlanSearch(std::move(request)));
    std::vector<InodeId> large;
    for (v1::PlanSearchResponse::Directory& plan : *response.mutable_directories()) {
      if (wanted.empty() || (plan.is_pending() && pending++ < kMaxPendingPlans)) break;
      pending = 0;
      const InodeId inode = wanted.extract(wanted.begin()).key();
      directories_.erase(inode);
      if (plan.is_large()) large.push_back(inode);
      if (!plan.has_summary() || !options_.filter) continue;
      for (const uint64_t file : plan.summary().unsifted()) remaining_.emplace(file);
      summaries_[inode] = std::move(*plan.mutable_summary());
    }
    if (auto& lists = *response.mutable_sift_lists(); options_.filter)
      APPENDFS_RETURN_IF_ERROR(SiftFiles(
          cluster_, *options_.filter,
          {std::move_iterator(lists.begin()), std::move_iterator(lists.end())}, remaining_));
    Add(response);
    for (const InodeId inode : large) APPENDFS_RETURN_IF_ERROR(AddLarge(inode));
  }
  return absl::OkStatus();
}

// Its logs and lost names take requests of their own, each for a thousand.
absl::Status DirectoryPlan::AddLarge(InodeId inode) {
  const absl::StatusOr<FileStatus> status = client().Stat(inode);
  const bool skips_rotated = request_.skips_rotated() && !options_.skips_old_files;
  NameCache names(client(), {.with_status = true});
  const auto entries = status.ok() ? names.List(inode, skips_rotated) : status.status();
  const auto first = entries.ok() ? client().ReadDirectory(inode, "", 1, false) : entries.status();
  if (IsTransient(first.status()) || HasReason(first.status(), v1::INTERRUPTED))
    return first.status();
  if (first.ok())
    directories_[inode] = {.status = *status,
                           .listing = {**entries, /*end=*/true, first->parent},
                           .has_rotated = !skips_rotated};
  return absl::OkStatus();
}

absl::Status DirectoryPlan::FetchRemaining() {
  Subsets subsets, pruned;
  for (const auto& [inode, summary] : summaries_) {
    const Directory* const directory = Find(inode);
    if (directory == nullptr || !directory->plan.is_pruned()) continue;
    pruned[inode];
    v1::PlanSearchRequest::Subset subset;
    std::span<const uint64_t> files(summary.files().data(), summary.files().size());
    for (int i = 0; i < std::min(summary.entries_size(), summary.file_counts_size()); ++i) {
      const auto own = files.first(std::min<size_t>(summary.file_counts(i), files.size()));
      files = files.subspan(own.size());
      if (std::ranges::any_of(own,
                              [&](uint64_t file) { return remaining_.contains(InodeId(file)); })) {
        subset.add_entries(summary.entries(i));
        continue;
      }
      pruned_files_ += own.size();
      if (options_.logs && i < summary.log_ids_size()) pruned_logs_.emplace(summary.log_ids(i));
    }
    if (subset.entries().empty()) continue;
    subset.set_ctime_ns(directory->status.ctime_ns);
    for (const DirectoryEntry& entry : directory->listing.entries)
      subset.add_entries(entry.inode.value());
    subsets[inode] = std::move(subset);
  }
  if (may_prune_) APPENDFS_RETURN_IF_ERROR(FetchPages(subsets, request_));
  // An entry that has left its directory meanwhile may be in one that was pruned before.
  const auto is_whole = [this](const auto& one) { return StillHas(one.first, one.second); };
  // The files of a log are searched together, even if some were moved to another directory.
  const auto has_pruned_log = [this](const auto& one) {
    return std::ranges::any_of(one.second.listing.entries, [this](const DirectoryEntry& entry) {
      return entry.status && HasPrunedLog(LogOf(*entry.status));
    });
  };
  if (!may_prune_ || !std::ranges::all_of(subsets, is_whole) ||
      std::ranges::any_of(directories_, has_pruned_log)) {
    pruned_logs_.clear();
    pruned_files_ = 0;
    APPENDFS_RETURN_IF_ERROR(FetchPages(std::move(pruned), request_));
  }
  for (const auto& [inode, summary] : std::exchange(summaries_, {}))
    if (const Directory* const directory = Find(inode); directory && !directory->plan.is_pruned())
      for (const uint64_t file : summary.files())
        if (!remaining_.contains(InodeId(file))) excluded_.emplace(file);
  return absl::OkStatus();
}

bool DirectoryPlan::StillHas(InodeId inode, const v1::PlanSearchRequest::Subset& subset) const {
  const Directory* const directory = Find(inode);
  if (directory == nullptr) return false;
  if (directory->status.ctime_ns == subset.ctime_ns()) return true;
  absl::flat_hash_set<uint64_t> present;
  for (const DirectoryEntry& entry : directory->listing.entries)
    present.insert(entry.inode.value());
  for (const v1::ListLogsResponse::Log& log : directory->plan.logs().logs())
    for (const v1::DirectoryEntry& file : log.files()) present.insert(file.inode());
  return std::ranges::all_of(subset.entries(), [&](uint64_t one) { return present.contains(one); });
}

void DirectoryPlan::Add(v1::PlanSearchResponse& response) {
  std::vector<v1::Entry> entries;
  for (v1::PlanSearchResponse::Directory& plan : *response.mutable_directories())
    for (v1::DirectoryEntry& entry : *plan.mutable_listing()->mutable_entries())
      entries.push_back(std::move(*entry.mutable_entry()));
  const std::vector<CompletedEntry> completed = CompleteEntries(cluster_, entries);
  auto next = completed.begin();
  for (v1::PlanSearchResponse::Directory& plan : *response.mutable_directories()) {
    Directory directory{StatusOfAttributes(plan.attributes()),
                        {.end = true, .parent = InodeId(plan.listing().parent())}};
    for (const v1::DirectoryEntry& entry : plan.listing().entries()) {
      directory.listing.entries.push_back({entry.name(), InodeId(entry.inode()), entry.type()});
      if (next->status.ok()) directory.listing.entries.back().status = *next->status;
      ++next;
    }
    if (!plan.has_attributes() || plan.logs().logs_size() != plan.log_ids_size() ||
        plan.earlier().logs_size() != plan.log_ids_size())
      continue;
    plan.clear_listing();
    directory.has_rotated = !request_.skips_rotated();
    for (int i = 0; i < plan.log_ids_size(); ++i)
      directory.logs[InodeId(plan.log_ids(i))].index = i;
    for (const DirectoryEntry& entry : directory.listing.entries) {
      if (entry.type != v1::REGULAR || !entry.status || entry.status->rotated) continue;
      const auto log = directory.logs.find(LogOf(*entry.status));
      if (log != directory.logs.end() && log->second.name.empty()) log->second.name = entry.name;
    }
    directory.plan = std::move(plan);
    const InodeId inode = directory.status.inode;
    directories_.emplace(inode, std::move(directory));
  }
}

const DirectoryPlan::Directory* DirectoryPlan::Find(InodeId inode) const {
  const auto found = directories_.find(inode);
  return found == directories_.end() ? nullptr : &found->second;
}

std::vector<InodeId> DirectoryPlan::directories() const {
  std::vector<InodeId> inodes;
  for (const auto& [inode, directory] : directories_) inodes.push_back(inode);
  return inodes;
}

void DirectoryPlan::DropIfChanged(const FileStatus& now) {
  ancestors_.clear();
  ancestor_names_.clear();
  const Directory* const directory = Find(now.inode);
  if (directory != nullptr && directory->status.ctime_ns != now.ctime_ns)
    directories_.erase(now.inode);
}

absl::StatusOr<FileStatus> DirectoryPlan::Stat(InodeId inode) {
  if (const Directory* const directory = Find(inode)) return directory->status;
  if (const auto known = ancestors_.find(inode); known != ancestors_.end()) return known->second;
  absl::StatusOr<FileStatus> status = DropAllIfGone(ReadingClient::Stat(inode));
  if (status.ok() && inode == root()) ancestors_[inode] = *status;
  return status;
}

absl::StatusOr<FileStatus> DirectoryPlan::Lookup(InodeId parent, std::string_view name) {
  const auto known = ancestor_names_.find({parent, std::string(name)});
  if (known != ancestor_names_.end()) return known->second;
  const Directory* const directory = Find(parent);
  if (directory == nullptr || name.size() > NAME_MAX) return ReadingClient::Lookup(parent, name);
  const std::vector<DirectoryEntry>& entries = directory->listing.entries;
  const auto entry = std::ranges::lower_bound(entries, name, {}, &DirectoryEntry::name);
  const bool exists = entry != entries.end() && entry->name == name;
  if (exists && entry->status) return *entry->status;
  if (exists || directory->plan.is_pruned() || (!directory->has_rotated && HasRotationStamp(name)))
    return ReadingClient::Lookup(parent, name);
  return MakeError(v1::NO_ENTRY, "no such file or directory");
}

absl::StatusOr<DirectoryPage> DirectoryPlan::ReadDirectory(InodeId inode, std::string_view after,
                                                           uint32_t limit, bool with_status) {
  const Directory* const directory = Find(inode);
  if (directory != nullptr && directory->has_rotated) return PageAfter(directory->listing, after);
  // A listing leaves out only the files that the master's index of logs has.
  if (directory == nullptr || !options_.skips_old_files)
    return ReadingClient::ReadDirectory(inode, after, limit, with_status);
  DirectoryPage page = directory->listing;
  for (const v1::ListLogsResponse::Log& log : directory->plan.logs().logs())
    for (const v1::DirectoryEntry& file : log.files()) {
      const FileStatus status = StatusAtMaster(file.entry());
      page.entries.push_back({file.name(), status.inode, status.type});
      if (!status.growing) page.entries.back().status = status;
    }
  std::ranges::stable_sort(page.entries, {}, &DirectoryEntry::name);
  const auto repeated = std::ranges::unique(page.entries, {}, &DirectoryEntry::name);
  page.entries.erase(repeated.begin(), repeated.end());
  return PageAfter(page, after);
}

absl::StatusOr<DirectoryPage> DirectoryPlan::ListEntries(v1::ReadDirectoryRequest request,
                                                         bool with_lengths) {
  const Directory* const directory = Find(InodeId(request.inode()));
  // Without lengths, the caller counts on a status for each entry.
  if (directory == nullptr || (!directory->has_rotated && !request.skips_rotated()) ||
      (request.with_entries() && !with_lengths))
    return logs_.ListEntries(std::move(request), with_lengths);
  DirectoryPage page = PageAfter(directory->listing, request.after());
  if (request.skips_rotated())
    std::erase_if(page.entries, [](const DirectoryEntry& entry) {
      return entry.status && entry.status->rotated && HasRotationStamp(entry.name);
    });
  return page;
}

std::optional<v1::ListLogsResponse::Log> DirectoryPlan::FindLog(
    const Directory& directory, const v1::ListLogsRequest& request,
    const v1::ListLogsRequest::Query& query) const {
  const auto planned = directory.logs.find(InodeId(query.log_id()));
  if (planned == directory.logs.end() || planned->second.name.empty() || query.before_offset() != 0)
    return std::nullopt;
  const v1::ListLogsResponse::Log& log = directory.plan.logs().logs(planned->second.index);
  if (query.name() == planned->second.name && query.from_offset() == 0 &&
      request.since_ns() == request_.since_ns())
    return log;
  // The caller looks for the file before those.
  if (!query.name().empty() || request.since_ns() != 0 || log.files().empty() ||
      query.from_offset() + 1 != log.files().rbegin()->entry().attributes().log_offset())
    return std::nullopt;
  v1::ListLogsResponse::Log more;
  *more.mutable_files() = log.files();
  more.mutable_files()->MergeFrom(directory.plan.earlier().logs(planned->second.index).files());
  return more;
}

absl::StatusOr<v1::ListLogsResponse> DirectoryPlan::ListLogs(v1::ListLogsRequest request) {
  v1::ListLogsResponse response;
  if (const Directory* const directory = Find(InodeId(request.inode()))) {
    response.set_is_indexed(directory->plan.logs().is_indexed());
    for (const v1::ListLogsRequest::Query& query : request.queries()) {
      std::optional<v1::ListLogsResponse::Log> log = FindLog(*directory, request, query);
      if (!log) break;  // the caller asks again for the rest
      *response.add_logs() = *std::move(log);
    }
  }
  if (response.logs().empty()) return logs_.ListLogs(std::move(request));
  return response;
}

absl::StatusOr<v1::ListLostNamesResponse> DirectoryPlan::ListLostNames(
    v1::ListLostNamesRequest request) {
  const Directory* const directory = Find(InodeId(request.inode()));
  if (directory != nullptr && directory->plan.has_lost() &&
      request.from_sequence() == request_.from_sequence())
    return directory->plan.lost();
  // A follower asks from its first round on, which has begun after the plan.
  if (directory != nullptr && directory->plan.has_lost() && request.inode() != root().value() &&
      request.from_sequence() >= directory->plan.lost().next_sequence()) {
    v1::ListLostNamesResponse none;
    none.set_next_sequence(directory->plan.lost().next_sequence());
    none.set_complete_from(directory->plan.lost().complete_from());
    return none;
  }
  return logs_.ListLostNames(std::move(request));
}

}  // namespace appendfs
