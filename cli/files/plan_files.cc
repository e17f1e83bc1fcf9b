#include "cli/files/plan_files.h"

#include <algorithm>
#include <map>
#include <memory>

#include "cli/files/log_reader.h"
#include "cli/support/access.h"
#include "client/search/file_planner.h"

namespace appendfs::cli {

void PlanFiles(Client& client, const FileSearch& search, PlanOptions options,
               std::vector<SelectedLog>& logs) {
  auto* const cluster = dynamic_cast<SearchQueries*>(&client);
  if (cluster == nullptr) return;
  // The file before the time range is only read if a line of the range may have begun in it. Those
  // files have a plan of their own, which is rarely used.
  std::multimap<size_t, SelectedFile*> in_range, before_range;
  for (SelectedLog& log : logs) {
    if (log.has_no_match) continue;
    size_t place = 0;
    SelectedFile* previous = nullptr;
    for (SelectedFile& file : log.files) {
      if (!MayOpen(file.status, Access::kRead, file.path).ok()) continue;
      if (file.IsUnchangedSince(search.options().since_ns)) {
        previous = &file;
        continue;
      }
      if (previous != nullptr) before_range.emplace(0, std::exchange(previous, nullptr));
      if (file.IsAfter({.until_ns = search.options().until_ns})) continue;
      in_range.emplace(options.merges && !MayBeLate(file) ? place : 0, &file);
      ++place;
    }
  }
  for (const auto* const files : {&in_range, &before_range}) {
    std::vector<FilePlanner::Input> inputs;
    for (const auto& [place, file] : *files) inputs.push_back({file->status.inode, file->max_size});
    const auto planner = std::make_shared<FilePlanner>(
        *cluster, search.load(), search.MakeScanRequest(options.with_times, options.as_text),
        inputs);
    for (const auto& [place, file] : *files) file->planner = planner;
  }
}

}  // namespace appendfs::cli
