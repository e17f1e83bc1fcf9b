#include "client/follow/name_cache.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "client/meta/path.h"

namespace appendfs {
namespace {

constexpr uint32_t kNamesPerPage = 1000, kPrefixNamesPerPage = 256;
constexpr int kMaxSingleRequests = 64;
constexpr int kMaxListingAttempts = 3;

}  // namespace

class NameCache::Walk final : private PathWalker<DirectoryEntry> {
 public:
  explicit Walk(NameCache& cache) : cache_(cache) {}

  absl::StatusOr<Found> Run(std::string_view path, bool follow_last) {
    const absl::Status walked =
        WalkFrom({.inode = cache_.client_.root(), .type = v1::DIRECTORY}, PathComponents(path),
                 follow_last, /*requires_directory=*/path.ends_with('/'));
    if (missing_) return *std::move(missing_);
    APPENDFS_RETURN_IF_ERROR(walked);
    return Found{ParentNode().inode, steps().back().name, steps().back().node};
  }

 private:
  v1::FileType TypeOf(const DirectoryEntry& node) const override { return node.type; }
  absl::StatusOr<DirectoryEntry> Lookup(const DirectoryEntry& parent, const std::string& name,
                                        size_t left) override {
    APPENDFS_ASSIGN_OR_RETURN(directory_, cache_.Enter(parent.inode));
    APPENDFS_RETURN_IF_ERROR(cache_.Check(*directory_, Use::kSearch));
    APPENDFS_ASSIGN_OR_RETURN(std::optional<DirectoryEntry> entry, cache_.Find(*directory_, name));
    if (entry) return *std::move(entry);
    if (left == 0) missing_ = Found{parent.inode, name, std::nullopt};
    return MakeError(v1::NO_ENTRY, "no such file or directory");
  }
  absl::StatusOr<std::string> ReadSymlink(const DirectoryEntry& symlink) override {
    if (!directory_->symlinks.contains(symlink.inode)) {
      APPENDFS_ASSIGN_OR_RETURN(std::string target, cache_.client_.ReadLink(symlink.inode));
      directory_->symlinks[symlink.inode] = std::move(target);
    }
    return directory_->symlinks.at(symlink.inode);
  }
  absl::Status NotDirectoryError(const std::string&) const override {
    return MakeError(v1::NOT_DIRECTORY, "not a directory");
  }
  absl::Status SymlinkLoopError() const override {
    return MakeError(v1::SYMLINK_LOOP, "too many levels of symbolic links");
  }

  NameCache& cache_;
  Directory* directory_ = nullptr;  // of the last lookup
  std::optional<Found> missing_;
};

absl::StatusOr<NameCache::Found> NameCache::Resolve(std::string_view path, bool follow_last) {
  return Walk(*this).Run(path, follow_last);
}

absl::StatusOr<NameCache::Directory*> NameCache::Enter(InodeId inode) {
  if (const auto found = directories_.find(inode); found != directories_.end())
    return &found->second;
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, options_.watcher
                                                         ? options_.watcher->Watch(inode)
                                                         : client_.Stat(inode));
  return &(directories_[inode] = {.status = status, .version = ++last_version_});
}

absl::Status NameCache::Check(const Directory& directory, Use use) const {
  return options_.check_access ? options_.check_access(directory.status, use) : absl::OkStatus();
}

absl::StatusOr<uint64_t> NameCache::VersionOf(InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(const Directory* const entered, Enter(directory));
  return entered->version;
}

absl::StatusOr<std::optional<DirectoryEntry>> NameCache::Find(Directory& directory,
                                                              const std::string& name) {
  if (const auto known = directory.names.find(name); known != directory.names.end())
    return known->second;
  APPENDFS_RETURN_IF_ERROR(ListIfBusy(directory));
  if (directory.listing) {
    const auto at = std::ranges::lower_bound(*directory.listing, name, {}, &DirectoryEntry::name);
    return at != directory.listing->end() && at->name == name ? std::optional(*at) : std::nullopt;
  }
  const absl::StatusOr<FileStatus> found = client_.Lookup(directory.status.inode, name);
  if (!found.ok() && !HasReason(found.status(), v1::NO_ENTRY)) return found.status();
  std::optional<DirectoryEntry>& entry = directory.names[name];
  if (found.ok()) entry = DirectoryEntry{.name = name, .inode = found->inode, .type = found->type};
  return entry;
}

absl::Status NameCache::ListIfBusy(Directory& directory) {
  if (directory.listing || ++directory.requests <= kMaxSingleRequests) return absl::OkStatus();
  return Load(directory);
}

absl::Status NameCache::Load(Directory& directory) {
  const InodeId inode = directory.status.inode;
  for (int attempt = 1;; ++attempt) {
    std::vector<DirectoryEntry> entries;
    int pages = 0;
    for (bool is_complete = false; !is_complete; ++pages) {
      APPENDFS_ASSIGN_OR_RETURN(
          DirectoryPage page,
          client_.ReadDirectory(inode, entries.empty() ? "" : entries.back().name, kNamesPerPage,
                                options_.with_status));
      is_complete = page.end || page.entries.empty();
      std::ranges::move(page.entries, std::back_inserter(entries));
    }
    // Rotations between two pages could hide a file from a follower.
    if (options_.watcher != nullptr && pages > 1 && attempt < kMaxListingAttempts) {
      APPENDFS_ASSIGN_OR_RETURN(const FileStatus now, client_.Stat(inode));
      if (std::exchange(directory.status.ctime_ns, now.ctime_ns) != now.ctime_ns) continue;
    }
    directory.names.clear();
    directory.listing = std::move(entries);
    return absl::OkStatus();
  }
}

absl::StatusOr<const std::vector<DirectoryEntry>*> NameCache::List(InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(Directory* const entered, Enter(directory));
  APPENDFS_RETURN_IF_ERROR(Check(*entered, Use::kRead));
  if (!entered->listing) APPENDFS_RETURN_IF_ERROR(Load(*entered));
  return &*entered->listing;
}

absl::StatusOr<std::vector<DirectoryEntry>> NameCache::ListPrefix(InodeId directory,
                                                                  std::string_view prefix) {
  APPENDFS_ASSIGN_OR_RETURN(Directory* const entered, Enter(directory));
  APPENDFS_RETURN_IF_ERROR(ListIfBusy(*entered));
  std::vector<DirectoryEntry> entries;
  if (const auto& all = entered->listing) {
    for (auto at = std::ranges::upper_bound(*all, prefix, {}, &DirectoryEntry::name);
         at != all->end() && at->name.starts_with(prefix); ++at)
      entries.push_back(*at);
    return entries;
  }
  for (std::string after(prefix); after.starts_with(prefix);) {
    APPENDFS_ASSIGN_OR_RETURN(
        const DirectoryPage page,
        client_.ReadDirectory(directory, after, kPrefixNamesPerPage, /*with_status=*/false));
    for (const DirectoryEntry& entry : page.entries)
      if (entry.name.starts_with(prefix)) entries.push_back(entry);
    if (page.end || page.entries.empty()) break;
    after = page.entries.back().name;
  }
  entered->names.clear();
  return entries;
}

}  // namespace appendfs
