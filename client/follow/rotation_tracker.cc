#include "client/follow/rotation_tracker.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "client/meta/path.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr int kMinDateDigits = 8;

// Returns true for a separator followed by a number or a timestamp, such as ".1" or "-2025-03-01".
bool IsSerial(std::string_view text) {
  return text.size() >= 2 && text.find_first_of(".-_") == 0 && absl::ascii_isdigit(text[1]) &&
         text.find_first_not_of("0123456789.-_:+TZ") == text.npos;
}

}  // namespace

std::string_view StemOf(std::string_view log) {
  const size_t dot = log.rfind('.');
  return dot == 0 ? log : log.substr(0, dot);
}

bool IsCompressedName(std::string_view name) {
  for (const std::string_view suffix : {".gz", ".zst", ".xz", ".bz2", ".lz4", ".zip"})
    if (name.ends_with(suffix)) return true;
  return false;
}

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
  if (IsCompressedName(name)) name = name.substr(0, name.rfind('.'));
  const std::string_view extension = name.substr(StemOf(name).size());
  for (size_t end = name.find_first_of(".-_", 1); end != name.npos;
       end = name.find_first_of(".-_", end + 1))
    for (const std::string_view rest : {std::string_view(), extension})
      if (std::string log = StrCat(name.substr(0, end), rest); IsRotatedName(log, name))
        logs.push_back(std::move(log));
  return logs;
}

std::string_view RotationTracker::LogName(const Location& location) const {
  return location.is_rotated_by_symlink ? LastComponent(path_) : location.name;
}

void RotationTracker::Advance(const Location& now) {
  newest_ = std::max(newest_, now.file);
  is_resuming_ &= !now.directory;
  last_ = now;
}

absl::StatusOr<std::vector<InodeId>> RotationTracker::FindMissed(const Location& now) {
  std::vector<InodeId> missed;
  const absl::StatusOr<uint64_t> version =
      now.directory ? names_->VersionOf(now.directory) : uint64_t{0};
  if (!HasReason(version.status(), v1::NO_ENTRY)) APPENDFS_RETURN_IF_ERROR(version.status());
  if (version.value_or(0) == 0 || (last_ == now && listed_version_ == *version)) {
    Advance(now);
    return missed;
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<InodeId> rotated, ListRotated(now));
  APPENDFS_ASSIGN_OR_RETURN(const Location after, Locate());
  // While the file is missing, every change of the directory may be a complete rotation.
  const bool may_have_missed = is_resuming_ || (last_ && (*last_ != now || !now.file));
  // If a symlink now leads to another log, the rotated files of that log never had the path.
  const bool is_same_log = !last_ || !last_->directory ||
                           (last_->directory == now.directory && LogName(*last_) == LogName(now));
  for (const InodeId inode : rotated) {
    // A file that is younger than the current one is a copy or another log. But if the path has
    // changed during the listing, it may be a rotation, which the next call reports.
    const bool is_younger = now.file && inode >= now.file;
    if (is_younger && after != now) break;
    if (inode > newest_ && !is_younger && may_have_missed && is_same_log) missed.push_back(inode);
    newest_ = std::max(newest_, inode);
  }
  listed_version_ = *version;
  Advance(now);
  return missed;
}

absl::StatusOr<RotationTracker::Location> RotationTracker::Locate() const {
  const absl::StatusOr<NameCache::Found> found = names_->Resolve(path_, /*follow_last=*/true);
  const bool is_strict = requires_file_ && !last_;
  const bool is_unusable =
      HasReason(found.status(), v1::NOT_DIRECTORY) || HasReason(found.status(), v1::SYMLINK_LOOP);
  if (HasReason(found.status(), v1::NO_ENTRY) || (!is_strict && is_unusable)) return Location();
  if (!found.ok()) return found.status();
  Location location{.directory = found->directory, .name = found->name};
  location.is_rotated_by_symlink = IsRotatedName(LastComponent(path_), found->name);
  if (!found->entry) return location;
  if (found->entry->type == v1::REGULAR)
    location.file = found->entry->inode;
  else if (is_strict && found->entry->type == v1::DIRECTORY)
    return MakeError(v1::IS_DIRECTORY, StrCat("'", path_, "': is a directory"));
  else if (is_strict)
    return MakeError(v1::NOT_SUPPORTED, StrCat("'", path_, "': is not a regular file"));
  return location;
}

absl::StatusOr<std::vector<InodeId>> RotationTracker::ListRotated(const Location& location) const {
  const auto entries = names_->ListPrefix(location.directory, StemOf(LogName(location)));
  std::vector<InodeId> rotated;
  if (HasReason(entries.status(), v1::NO_ENTRY)) return rotated;  // it has just been removed
  APPENDFS_RETURN_IF_ERROR(entries.status());
  for (const DirectoryEntry& entry : *entries)
    if (entry.type == v1::REGULAR && IsRotatedName(LogName(location), entry.name))
      rotated.push_back(entry.inode);
  std::sort(rotated.begin(), rotated.end());
  return rotated;
}

}  // namespace appendfs
