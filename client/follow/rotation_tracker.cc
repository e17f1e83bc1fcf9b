#include "client/follow/rotation_tracker.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "client/meta/path.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr uint32_t kRotatedNamesPerPage = 256;
constexpr int kMinDateDigits = 8;

// Resolves paths through Client::Lookup. Unlike Client::Resolve, this needs no chunkserver and
// yields the directory in which a symlink's target is.
class LookupNodes final : public PathNodes {
 public:
  explicit LookupNodes(Client& client) : client_(client) {}

  absl::StatusOr<v1::Entry> Root() override { return EntryOf(client_.root(), v1::DIRECTORY); }
  absl::StatusOr<v1::Entry> LookupEntry(InodeId parent, std::string_view name) override {
    APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, client_.Lookup(parent, name));
    return EntryOf(status.inode, status.type);
  }
  absl::StatusOr<std::string> ReadSymlink(InodeId inode) override {
    return client_.ReadLink(inode);
  }

 private:
  static v1::Entry EntryOf(InodeId inode, v1::FileType type) {
    v1::Entry entry;
    entry.mutable_attributes()->set_inode(inode.value());
    entry.mutable_attributes()->set_type(type);
    return entry;
  }

  Client& client_;
};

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

absl::StatusOr<RotationTracker::Files> RotationTracker::Poll() {
  for (int attempt = 0; attempt < kMaxLookupAttempts; ++attempt) {
    absl::StatusOr<std::optional<Files>> files = TryPoll();
    if (HasReason(files.status(), v1::NO_ENTRY)) continue;  // the directory was just removed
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
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus directory, client_.Stat(now.directory));
  if (last_ == now && listed_ctime_ns_ == directory.ctime_ns) return unchanged;
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<InodeId> rotated, ListRotated(now));
  if (last_ && (*last_ != now || !now.file)) {
    // While the file is missing, every change of the directory may be a complete rotation.
    listed_ctime_ns_ = now.file ? std::nullopt : std::optional(directory.ctime_ns);
    return std::optional(OnRotation(now, rotated));
  }
  // If one file had the path during the whole listing, the listed files are older rotations or
  // copies. Their lines are not new.
  APPENDFS_ASSIGN_OR_RETURN(const Location after, Locate());
  if (after != now) return std::optional<Files>();
  newest_ = std::max({newest_, now.file, rotated.empty() ? InodeId() : rotated.back()});
  listed_ctime_ns_ = directory.ctime_ns;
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
  LookupNodes nodes(client_);
  const absl::StatusOr<ResolvedPath> found = ResolvePath(nodes, path_, /*follow_last=*/true);
  const bool is_unusable =
      HasReason(found.status(), v1::NOT_DIRECTORY) || HasReason(found.status(), v1::SYMLINK_LOOP);
  if (HasReason(found.status(), v1::NO_ENTRY) || (last_ && is_unusable)) return Location();
  if (!found.ok()) return found.status();
  Location location{.directory = found->parent, .name = found->name};
  // Some loggers rotate by pointing the symlink "app.log" at a new file "app.log.20250301".
  if (IsRotatedName(LastComponent(path_), found->name)) location.name = LastComponent(path_);
  if (!found->entry) return location;
  const v1::Attributes& attributes = found->entry->attributes();
  if (attributes.type() == v1::REGULAR)
    location.file = InodeId(attributes.inode());
  else if (!last_ && attributes.type() == v1::DIRECTORY)
    return MakeError(v1::IS_DIRECTORY, StrCat("'", path_, "': is a directory"));
  else if (!last_)
    return MakeError(v1::NOT_SUPPORTED, StrCat("'", path_, "': is not a regular file"));
  return location;
}

absl::StatusOr<std::vector<InodeId>> RotationTracker::ListRotated(const Location& location) {
  // Entries are sorted by name, so only the range that starts with the stem has to be read.
  const std::string_view stem = StemOf(location.name);
  std::vector<InodeId> rotated;
  for (std::string after(stem); after.starts_with(stem);) {
    APPENDFS_ASSIGN_OR_RETURN(const DirectoryPage page,
                              client_.ReadDirectory(location.directory, after, kRotatedNamesPerPage,
                                                    /*with_status=*/false));
    for (const DirectoryEntry& entry : page.entries)
      if (entry.type == v1::REGULAR && IsRotatedName(location.name, entry.name))
        rotated.push_back(entry.inode);
    if (page.end || page.entries.empty()) break;
    after = page.entries.back().name;
  }
  std::sort(rotated.begin(), rotated.end());
  return rotated;
}

}  // namespace appendfs
