#include "client/follow/rotation_tracker.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "client/meta/path.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr int kMinDateDigits = 8;

// Returns "app" for "app.log". Every rotated name starts with it.
std::string_view StemOf(std::string_view log) {
  const size_t dot = log.rfind('.');
  return dot == 0 ? log : log.substr(0, dot);
}

// Returns true for a separator followed by a number or a timestamp, such as ".1" or "-2025-03-01".
bool IsSerial(std::string_view text) {
  return text.size() >= 2 && text.find_first_of(".-_") == 0 && absl::ascii_isdigit(text[1]) &&
         text.find_first_not_of("0123456789.-_:+TZ") == text.npos;
}

}  // namespace

bool IsRotatedName(std::string_view log, std::string_view name) {
  if (name.starts_with(log)) {
    const std::string_view suffix = name.substr(log.size());
    if (IsSerial(suffix) || suffix == ".old") return true;
  }
  const std::string_view stem = StemOf(log), extension = log.substr(stem.size());
  if (name.size() <= log.size() || !name.starts_with(stem) || !name.ends_with(extension))
    return false;
  const std::string_view infix = name.substr(stem.size(), name.size() - log.size());
  // "app-2.log" is more often the log of a second worker than a rotated file.
  return IsSerial(infix) &&
         (infix[0] == '.' || std::ranges::count_if(infix, absl::ascii_isdigit) >= kMinDateDigits);
}

std::vector<std::string> LogNamesOf(std::string_view name) {
  std::vector<std::string> logs;
  const size_t dot = std::min(name.rfind('.'), name.size());
  for (const std::string_view suffix : {".gz", ".zst", ".xz", ".bz2", ".lz4", ".zip"})
    if (name.substr(dot) == suffix) name.remove_suffix(suffix.size());
  const std::string_view extension = name.substr(StemOf(name).size());
  for (size_t end = name.find_first_of(".-_", 1); end != name.npos;
       end = name.find_first_of(".-_", end + 1))
    for (const std::string_view rest : {std::string_view(), extension})
      if (std::string log = StrCat(name.substr(0, end), rest); IsRotatedName(log, name))
        logs.push_back(std::move(log));
  return logs;
}

absl::StatusOr<RotationTracker::Files> RotationTracker::Poll() {
  for (int attempt = 0; attempt < kMaxLookupAttempts; ++attempt) {
    absl::StatusOr<std::optional<Files>> files = TryPoll();
    if (HasReason(files.status(), v1::NO_ENTRY)) return Files();  // the directory was just removed
    if (!files.ok()) return files.status();
    if (*files) return **std::move(files);
  }
  return MakeError(v1::NOT_READY, StrCat("'", path_, "' is being replaced continuously"));
}

absl::StatusOr<std::optional<RotationTracker::Files>> RotationTracker::TryPoll() {
  APPENDFS_ASSIGN_OR_RETURN(const Location now, Locate());
  std::optional<Files> unchanged = Files{.current = now.file};
  if (!now.directory) {
    last_ = now;
    return unchanged;
  }
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t version, names_.VersionOf(now.directory));
  if (last_ == now && listed_version_ == version) return unchanged;
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<InodeId> rotated, ListRotated(now));
  if (last_ && !unfinished_ && (*last_ != now || !now.file)) {
    // While the file is missing, every change of the directory may be a complete rotation.
    listed_version_ = now.file ? std::nullopt : std::optional(version);
    return std::optional(OnRotation(now, rotated));
  }
  // If one file had the path during the whole listing, the listed files are older rotations or
  // copies. Their lines are not new.
  APPENDFS_ASSIGN_OR_RETURN(const Location after, Locate());
  if (after != now) return std::optional<Files>();
  for (const InodeId inode : rotated) {
    // A file that is younger than the current one is a copy or another log, such as "worker.1.log".
    const bool had_path = inode > newest_ && (!now.file || inode < now.file);
    if (unfinished_ && (had_path || std::ranges::count(*unfinished_, inode) != 0))
      unchanged->missed.push_back(inode);
  }
  for (const InodeId inode : unfinished_.value_or(std::vector<InodeId>())) {
    if (inode == now.file || std::ranges::count(rotated, inode) != 0) continue;
    // It may have any name by now. A file outside the directory could be out of the user's reach.
    APPENDFS_ASSIGN_OR_RETURN(const auto entries, names_.ListPrefix(now.directory, ""));
    if (std::ranges::count(entries, inode, &DirectoryEntry::inode) != 0)
      unchanged->missed.push_back(inode);
  }
  std::ranges::sort(unchanged->missed);
  unfinished_.reset();
  newest_ = std::max({newest_, now.file, rotated.empty() ? InodeId() : rotated.back()});
  listed_version_ = version;
  last_ = now;
  return unchanged;
}

RotationTracker::Files RotationTracker::OnRotation(const Location& now,
                                                   const std::vector<InodeId>& rotated) {
  Files files{.current = now.file};
  // If a symlink now leads to another log, the rotated files of that log never had the path.
  const bool is_same_log =
      !last_->directory || (last_->directory == now.directory && last_->name == now.name);
  const bool is_new_file = now.file > newest_;
  for (const InodeId inode : rotated) {
    // The listing may be more recent than `now`. The next poll reports the later rotations.
    if (is_new_file && inode >= now.file) break;
    if (inode <= newest_) continue;
    if (is_same_log) files.missed.push_back(inode);
    newest_ = inode;
  }
  newest_ = std::max(newest_, now.file);
  last_ = now;
  return files;
}

absl::StatusOr<RotationTracker::Location> RotationTracker::Locate() {
  const absl::StatusOr<NameCache::Found> found = names_.Resolve(path_, /*follow_last=*/true);
  const bool is_strict = requires_file_ && !last_;
  const bool is_unusable =
      HasReason(found.status(), v1::NOT_DIRECTORY) || HasReason(found.status(), v1::SYMLINK_LOOP);
  if (HasReason(found.status(), v1::NO_ENTRY) || (!is_strict && is_unusable)) return Location();
  if (!found.ok()) return found.status();
  Location location{.directory = found->directory, .name = found->name};
  // Some loggers rotate by pointing the symlink "app.log" at a new file "app.log.20250301".
  if (IsRotatedName(LastComponent(path_), found->name)) location.name = LastComponent(path_);
  if (!found->entry) return location;
  if (found->entry->type == v1::REGULAR)
    location.file = found->entry->inode;
  else if (is_strict && found->entry->type == v1::DIRECTORY)
    return MakeError(v1::IS_DIRECTORY, StrCat("'", path_, "': is a directory"));
  else if (is_strict)
    return MakeError(v1::NOT_SUPPORTED, StrCat("'", path_, "': is not a regular file"));
  return location;
}

absl::StatusOr<std::vector<InodeId>> RotationTracker::ListRotated(const Location& location) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<DirectoryEntry> entries,
                            names_.ListPrefix(location.directory, StemOf(location.name)));
  std::vector<InodeId> rotated;
  for (const DirectoryEntry& entry : entries)
    if (entry.type == v1::REGULAR && IsRotatedName(location.name, entry.name))
      rotated.push_back(entry.inode);
  std::sort(rotated.begin(), rotated.end());
  return rotated;
}

}  // namespace appendfs
