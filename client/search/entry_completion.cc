#include "client/search/entry_completion.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/meta/file_status.h"
#include "common/util/backoff.h"

namespace appendfs {
namespace {

constexpr std::chrono::seconds kTimeout{1};

}  // namespace

std::vector<CompletedEntry> CompleteEntries(SearchQueries& cluster,
                                            const std::vector<v1::Entry>& entries) {
  auto deadline = std::chrono::steady_clock::now() + kTimeout;
  std::vector<CompletedEntry> all;
  std::vector<size_t> changed;
  for (absl::StatusOr<FileStatus>& status : cluster.AddLengths(entries)) {
    if (!status.ok()) changed.push_back(all.size());
    all.push_back({std::move(status)});
  }
  Backoff backoff = Backoff::ForReplicas();
  while (!changed.empty()) {
    const Duration rest = deadline - std::chrono::steady_clock::now();
    if (rest <= Duration::zero() || !backoff.Pause(rest)) break;
    v1::PlanSearchRequest request;
    for (const size_t i : changed)
      if (request.files_size() < SearchQueries::kFilesPerPlan)
        request.add_files(entries[i].attributes().inode());
    auto response = cluster.PlanSearch(std::move(request));
    if (!response.ok()) break;
    auto& plans = *response->mutable_files();
    std::vector<v1::Entry> fetched;
    for (const v1::FilePlan& plan : plans) fetched.push_back(EntryOfPlan(plan));
    const std::vector<absl::StatusOr<FileStatus>> statuses = cluster.AddLengths(fetched);
    std::vector<size_t> remaining;
    for (size_t i = 0; i < changed.size(); ++i) {
      if (i >= statuses.size() || !statuses[i].ok()) {
        remaining.push_back(changed[i]);
      } else if (statuses[i]->inode == InodeId(entries[changed[i]].attributes().inode())) {
        all[changed[i]] = {WithLaterLength(StatusAtMaster(entries[changed[i]]), *statuses[i]),
                           std::move(plans[static_cast<int>(i)])};
        deadline = std::chrono::steady_clock::now() + kTimeout;
      }
    }
    changed = std::move(remaining);
  }
  return all;
}

}  // namespace appendfs
