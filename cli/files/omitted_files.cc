#include "cli/files/omitted_files.h"

#include <algorithm>
#include <set>

#include "cli/support/format.h"
#include "cli/support/paths.h"
#include "client/follow/rotation_tracker.h"
#include "client/meta/path.h"
#include "common/log_chain.h"
#include "common/str_cat.h"
#include "common/util/plural.h"

namespace appendfs::cli {
namespace {

// Each costs a request, and only matters if the rotated files of all before it have expired.
constexpr size_t kMaxCheckedLogs = 4;

bool HasRotatedFiles(Client& client, const SelectedFile& current) {
  NameCache names(client, {});
  InodeId directory = current.directory;
  if (!directory)  // a follower has selected the file
    directory =
        names.Resolve(current.path, /*follow_last=*/true).value_or(NameCache::Found()).directory;
  const auto logs =
      ListLogFiles(names, directory,
                   {{.log = LogOf(current.status), .from_offset = current.status.log_offset - 1}});
  return !logs.ok() || std::ranges::any_of(logs->front().files, [&](const DirectoryEntry& file) {
    return file.status->log_offset < current.status.log_offset;
  });
}

}  // namespace

std::string HintAtRotatedFiles(Client& client, const std::vector<SelectedLog>& selected,
                               const LogIds& satisfied) {
  LogIds complete = satisfied;
  for (const SelectedLog& log : selected)
    for (const SelectedFile& file : log.files)
      if (file.status.rotated) complete.insert(LogOf(file.status));
  size_t checked = 0;
  for (const SelectedLog& log : selected) {
    const SelectedFile& file = log.files.back();
    if (file.status.log_offset == 0 || file.is_in_tree || complete.contains(LogOf(file.status)) ||
        (file.status.mode & 0444) == 0)
      continue;
    if (++checked <= kMaxCheckedLogs && !HasRotatedFiles(client, file)) continue;
    return StrCat(PrintableName(log.path),
                  ": has rotated files, which were left out; a time range includes them, as in "
                  "--since 7d");
  }
  return "";
}

std::string HintAtRenamedFiles(NameCache& names, const Selection& selection,
                               const SelectOptions& options) {
  std::set<InodeId> selected;
  for (const SelectedLog& log : selection.logs)
    for (const SelectedFile& file : log.files) selected.insert(file.status.inode);
  std::set<std::string> with_gaps;  // these have a more precise warning
  for (const PathGap& gap : selection.gaps.logs) with_gaps.insert(gap.path);
  for (const SelectedLog& log : selection.logs) {
    const SelectedFile& current = log.current;
    const std::string name(LastComponent(current.entry_path));
    if (!current.directory || current.status.rotated || with_gaps.contains(log.path)) continue;
    // "worker.1.log" is more likely a log of its own than a file of "worker.log".
    const auto entries = names.ListPrefix(current.directory, name);
    for (const DirectoryEntry& entry : entries.value_or(std::vector<DirectoryEntry>())) {
      const std::string path =
          current.entry_path.substr(0, current.entry_path.size() - name.size()) + entry.name;
      if (entry.type != v1::REGULAR || selected.contains(entry.inode) ||
          std::ranges::count(LogNamesOf(entry.name), name) == 0 || !options.files.Includes(path))
        continue;
      const auto status = names.client().Lookup(current.directory, entry.name);
      if (!status.ok() || status->rotated || status->mtime_ns < options.times.since_ns) continue;
      return StrCat(PrintableName(path), ": was left out, because it is not known to be a file of ",
                    PrintableName(name), "; a pattern includes it, as in ", PrintableName(name),
                    "*");
    }
  }
  return "";
}

void DeniedPaths::Add(const absl::Status& error) {
  if (!HasReason(error, v1::ACCESS_DENIED)) return report_(error);
  if (count_++ == 0) first_ = error;
}

void DeniedPaths::Flush() {
  const size_t count = std::exchange(count_, 0);
  if (count == 1) report_(first_);
  if (count > 1)
    report_(MakeError(v1::ACCESS_DENIED, StrCat(first_.message(), "; likewise for ",
                                                Counted(count - 1, "other path"))));
}

}  // namespace appendfs::cli
