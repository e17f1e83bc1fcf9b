#include "cli/files/file_selector.h"

#include <fnmatch.h>

#include <algorithm>

#include "cli/support/access.h"
#include "cli/support/entries.h"
#include "cli/support/format.h"
#include "cli/support/paths.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

// As in grep(1), a glob is compared with the base name of a file in a directory, and with an
// argument as a whole and from each slash on.
bool GrepGlobMatches(const std::string& glob, const std::string& path, bool is_argument) {
  size_t begin = is_argument ? 0 : path.rfind('/') + 1;
  do {
    if (fnmatch(glob.c_str(), path.c_str() + begin, 0) == 0) return true;
    begin = path.find('/', begin) + 1;
  } while (begin > 0);
  return false;
}

// The last rule that matches decides. If none does, a first --include excludes the file.
bool IsIncluded(const GrepSelection& selection, const std::string& path, bool is_argument) {
  const std::vector<GrepSelection::Rule>& rules = selection.rules;
  for (auto rule = rules.rbegin(); rule != rules.rend(); ++rule)
    if (GrepGlobMatches(rule->glob, path, is_argument)) return rule->include;
  return rules.empty() || !rules.front().include;
}

bool IsExcludedDirectory(const GrepSelection& selection, const std::string& path,
                         bool is_argument) {
  for (std::string glob : selection.excluded_directories) {
    while (glob.size() > 1 && glob.ends_with('/')) glob.pop_back();
    if (GrepGlobMatches(glob, path, is_argument)) return true;
  }
  return false;
}

}  // namespace

bool GrepSelection::Includes(const std::string& path) const {
  for (size_t end = path.find('/', 1); end != path.npos; end = path.find('/', end + 1))
    if (IsExcludedDirectory(*this, path.substr(0, end), /*is_argument=*/false)) return false;
  return IsIncluded(*this, path, /*is_argument=*/false);
}

SelectedFile ToSelectedFile(const PathMatch& match) {
  if (match.entry.type != v1::REGULAR || !match.entry.status)
    return {match.path, {}, /*mtime_known=*/false};
  return {match.path, *match.entry.status};
}

bool HasOlderMtime(const SelectedFile& file, uint64_t since_ns) {
  return file.mtime_known && file.status.mtime_ns < since_ns - since_ns % 1'000'000'000 &&
         MayOpen(file.status, Access::kRead, file.path).ok();
}

bool IsOlderThan(const SelectedFile& file, uint64_t since_ns) {
  return HasOlderMtime(file, since_ns) &&
         file.status.ctime_ns < since_ns - since_ns % 1'000'000'000;
}

absl::StatusOr<ReadSource> OpenSelectedFile(Client& client, const SelectedFile& file) {
  if (!file.status.inode) return OpenReadSource(client, file.path);
  APPENDFS_RETURN_IF_ERROR(MayOpen(file.status, Access::kRead, file.path));
  absl::StatusOr<std::shared_ptr<File>> opened = client.OpenToRead(file.status.inode);
  if (!opened.ok()) return file.max_size ? opened.status() : OpenReadSource(client, file.path);
  if (file.max_size)
    return ReadSource{file.path, *std::move(opened), *file.max_size, absl::OkStatus()};
  return MakeReadSource(file.path, *std::move(opened));
}

void FileSelector::Add(const PathMatch& match) {
  SelectedFile file = ToSelectedFile(match);
  if (!file.status.inode) return AddResolved(match.path, /*is_argument=*/true);
  if (IsIncluded(selection_, match.path, /*is_argument=*/true)) files_.push_back(std::move(file));
}

void FileSelector::AddResolved(const std::string& path, bool is_argument) {
  // Do not fetch the size: data known to be committed can be searched even if the file's length is
  // unavailable.
  const absl::StatusOr<Resolved> top = FollowWithoutSize(client_, path);
  if (!top.ok()) {
    if (is_argument || IsIncluded(selection_, path, is_argument))
      failed_(WithPath(path, top.status()));
    return;
  }
  if (top->status.type == v1::REGULAR) {
    if (!IsIncluded(selection_, path, is_argument)) return;
    absl::StatusOr<FileStatus> now = top->status;
    if (needs_mtime_) now = client_.Stat(top->status.inode);
    return files_.push_back({path, now.ok() ? *now : top->status, /*mtime_known=*/now.ok()});
  }
  if (top->status.type != v1::DIRECTORY)
    return failed_(MakeError(v1::INVALID, StrCat(PrintableName(path), ": is not a regular file")));
  if (!selection_.recursive)
    return failed_(MakeError(v1::IS_DIRECTORY,
                             StrCat(PrintableName(path), ": is a directory; -r searches it")));
  has_directory_ = true;
  AddDirectory(path, top->status, is_argument);
}

void FileSelector::AddDirectory(const std::string& path, const FileStatus& directory,
                                bool is_argument) {
  if (IsExcludedDirectory(selection_, path, is_argument)) return;
  if (std::find(ancestors_.begin(), ancestors_.end(), directory.inode) != ancestors_.end())
    return warn_(MakeError(v1::SYMLINK_LOOP,
                           StrCat(PrintableName(path),
                                  ": skipped, because it leads to a directory that contains it")));
  const auto entries = ListDirectory(client_, directory, path);
  if (!entries.ok()) return failed_(WithPath(path, entries.status()));
  ancestors_.push_back(directory.inode);
  for (const Entry& entry : *entries) {
    const std::string below = Join(path, entry.name);
    if (entry.status.type == v1::DIRECTORY)
      AddDirectory(below, entry.status, /*is_argument=*/false);
    else if (entry.status.type == v1::SYMLINK && selection_.follow_symlinks)
      AddResolved(below, /*is_argument=*/false);
    else if (entry.status.type == v1::REGULAR &&
             IsIncluded(selection_, below, /*is_argument=*/false))
      files_.push_back({below, entry.status, /*mtime_known=*/entry.end_unknown.ok()});
  }
  ancestors_.pop_back();
}

}  // namespace appendfs::cli
