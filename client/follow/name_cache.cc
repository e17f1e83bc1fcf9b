#include "client/follow/name_cache.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "client/log_queries.h"
#include "client/meta/path.h"
#include "common/log_chain.h"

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
    directory_ = parent.inode;
    APPENDFS_ASSIGN_OR_RETURN(std::optional<DirectoryEntry> entry, cache_.Lookup(directory_, name));
    if (entry) return *std::move(entry);
    if (left == 0) missing_ = Found{parent.inode, name, std::nullopt};
    return MakeError(v1::NO_ENTRY, "no such file or directory");
  }
  absl::StatusOr<std::string> ReadSymlink(const DirectoryEntry& symlink) override {
    return cache_.ReadCurrentLink(directory_, symlink);
  }
  absl::Status NotDirectoryError(const std::string&) const override {
    return MakeError(v1::NOT_DIRECTORY, "not a directory");
  }
  absl::Status SymlinkLoopError() const override {
    return MakeError(v1::SYMLINK_LOOP, "too many levels of symbolic links");
  }

  NameCache& cache_;
  InodeId directory_;  // of the last lookup
  std::optional<Found> missing_;
};

absl::StatusOr<NameCache::Found> NameCache::Resolve(std::string_view path, bool follow_last) {
  return Walk(*this).Run(path, follow_last);
}

absl::StatusOr<std::optional<DirectoryEntry>> NameCache::Lookup(InodeId directory,
                                                                const std::string& name) {
  APPENDFS_ASSIGN_OR_RETURN(Directory* const entered, Enter(directory));
  APPENDFS_RETURN_IF_ERROR(Check(entered->status, Use::kSearch));
  return Find(*entered, name);
}

absl::StatusOr<std::string> NameCache::ReadLink(InodeId directory, InodeId symlink) {
  APPENDFS_ASSIGN_OR_RETURN(Directory* const entered, Enter(directory));
  if (!entered->symlinks.contains(symlink)) {
    APPENDFS_ASSIGN_OR_RETURN(std::string target, client_.ReadLink(symlink));
    entered->symlinks[symlink] = std::move(target);
  }
  return entered->symlinks.at(symlink);
}

absl::StatusOr<std::string> NameCache::ReadCurrentLink(InodeId directory,
                                                       const DirectoryEntry& symlink) {
  for (InodeId inode = symlink.inode;;) {
    absl::StatusOr<std::string> target = ReadLink(directory, inode);
    if (!HasReason(target.status(), v1::NO_ENTRY) || options_.watcher) return target;
    APPENDFS_ASSIGN_OR_RETURN(const FileStatus now, client_.Lookup(directory, symlink.name));
    if (now.type != v1::SYMLINK || now.inode == inode) return target;
    inode = now.inode;
  }
}

absl::StatusOr<bool> NameCache::Has(InodeId directory, const std::string& name) {
  APPENDFS_ASSIGN_OR_RETURN(Directory* const entered, Enter(directory));
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<DirectoryEntry> entry, Find(*entered, name));
  return entry.has_value();
}

absl::StatusOr<NameCache::Directory*> NameCache::Enter(InodeId inode) {
  if (const auto found = directories_.find(inode); found != directories_.end())
    return &found->second;
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, options_.watcher
                                                         ? options_.watcher->Watch(inode)
                                                         : client_.Stat(inode));
  return &(directories_[inode] = {.status = status, .version = ++last_version_});
}

absl::Status NameCache::Check(const FileStatus& directory, Use use) const {
  return options_.check_access ? options_.check_access(directory, use) : absl::OkStatus();
}

absl::StatusOr<bool> NameCache::MayReach(InodeId directory) const {
  std::set<InodeId> passed = {InodeId(), client_.root()};
  while (options_.check_access && passed.insert(directory).second) {
    const absl::StatusOr<FileStatus> status = client_.Stat(directory);
    if (HasReason(status.status(), v1::NO_ENTRY)) break;  // a removed directory has no files
    APPENDFS_RETURN_IF_ERROR(status.status());
    if (!Check(*status, Use::kSearch).ok()) return false;
    const auto page = client_.ReadDirectory(directory, "", /*limit=*/1, /*with_status=*/false);
    if (HasReason(page.status(), v1::NO_ENTRY)) break;
    if (HasReason(page.status(), v1::ACCESS_DENIED)) return false;  // for a token with --read-as
    APPENDFS_RETURN_IF_ERROR(page.status());
    directory = page->parent;
  }
  return true;
}

absl::StatusOr<uint64_t> NameCache::VersionOf(InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(const Directory* const entered, Enter(directory));
  return entered->version;
}

absl::StatusOr<std::optional<DirectoryEntry>> NameCache::Find(Directory& directory,
                                                              const std::string& name) {
  if (const auto known = directory.names.find(name); known != directory.names.end())
    return known->second;
  APPENDFS_ASSIGN_OR_RETURN(const auto* const listing,
                            ListIfBusy(directory, /*skips_rotated=*/!HasRotationStamp(name)));
  if (listing != nullptr) {
    const auto at = std::ranges::lower_bound(*listing, name, {}, &DirectoryEntry::name);
    return at != listing->end() && at->name == name ? std::optional(*at) : std::nullopt;
  }
  const absl::StatusOr<FileStatus> found = client_.Lookup(directory.status.inode, name);
  if (!found.ok() && !HasReason(found.status(), v1::NO_ENTRY)) return found.status();
  directory.version = ++last_version_;
  std::optional<DirectoryEntry>& entry = directory.names[name];
  if (found.ok()) entry = DirectoryEntry{.name = name, .inode = found->inode, .type = found->type};
  return entry;
}

absl::StatusOr<const std::vector<DirectoryEntry>*> NameCache::ListIfBusy(Directory& directory,
                                                                         bool skips_rotated) {
  const bool is_listed = directory.listing || (skips_rotated && directory.short_listing);
  if (!is_listed && ++directory.requests <= kMaxSingleRequests) return nullptr;
  return Load(directory, skips_rotated);
}

absl::StatusOr<const std::vector<DirectoryEntry>*> NameCache::Load(Directory& directory,
                                                                   bool skips_rotated) {
  auto& listing = skips_rotated && !directory.listing ? directory.short_listing : directory.listing;
  if (!listing) {
    APPENDFS_ASSIGN_OR_RETURN(
        listing, ReadAll(directory, {skips_rotated, options_.with_status, /*with_lengths=*/true}));
    directory.names.clear();
    directory.version = ++last_version_;
  }
  return &*listing;
}

absl::StatusOr<DirectoryPage> NameCache::ReadPage(InodeId directory, const std::string& after,
                                                  uint32_t limit, Detail detail) {
  auto* const master = dynamic_cast<LogQueries*>(&client_);
  if (master == nullptr) return client_.ReadDirectory(directory, after, limit, detail.with_status);
  v1::ReadDirectoryRequest request;
  request.set_inode(directory.value());
  request.set_after(after);
  request.set_limit(limit);
  request.set_with_entries(detail.with_status);
  request.set_skips_rotated(detail.skips_rotated);
  return master->ListEntries(std::move(request), detail.with_lengths);
}

absl::StatusOr<std::vector<DirectoryEntry>> NameCache::ReadAll(Directory& directory,
                                                               Detail detail) {
  const InodeId inode = directory.status.inode;
  for (int attempt = 1;; ++attempt) {
    std::vector<DirectoryEntry> entries;
    int pages = 0;
    for (bool is_complete = false; !is_complete; ++pages) {
      APPENDFS_ASSIGN_OR_RETURN(
          DirectoryPage page,
          ReadPage(inode, entries.empty() ? "" : entries.back().name, kNamesPerPage, detail));
      is_complete = page.end || page.entries.empty();
      std::ranges::move(page.entries, std::back_inserter(entries));
    }
    if (pages == 1 || attempt == kMaxListingAttempts) return entries;
    // A rename between two pages could hide a file.
    APPENDFS_ASSIGN_OR_RETURN(const FileStatus now, client_.Stat(inode));
    if (std::exchange(directory.status.ctime_ns, now.ctime_ns) == now.ctime_ns) return entries;
  }
}

absl::StatusOr<const std::vector<DirectoryEntry>*> NameCache::List(InodeId directory,
                                                                   bool skips_rotated) {
  APPENDFS_ASSIGN_OR_RETURN(Directory* const entered, Enter(directory));
  APPENDFS_RETURN_IF_ERROR(Check(entered->status, Use::kRead));
  // Callers open and enter the entries by inode, so no later lookup would check this.
  APPENDFS_RETURN_IF_ERROR(Check(entered->status, Use::kSearch));
  return Load(*entered, skips_rotated);
}

absl::StatusOr<v1::ListLostNamesResponse> NameCache::ListLostNames(InodeId directory,
                                                                   uint64_t from) {
  auto* const master = dynamic_cast<LogQueries*>(&client_);
  v1::ListLostNamesResponse all;
  v1::ListLostNamesRequest request;
  request.set_inode(directory.value());
  request.set_from_sequence(from);
  for (bool has_more = master != nullptr; has_more;) {
    const absl::StatusOr<v1::ListLostNamesResponse> page = master->ListLostNames(request);
    if (HasReason(page.status(), v1::NO_ENTRY)) return v1::ListLostNamesResponse();
    APPENDFS_RETURN_IF_ERROR(page.status());
    all.MergeFrom(*page);
    has_more = page->has_more();
    request.set_from_sequence(page->next_sequence());
  }
  return all;
}

absl::StatusOr<std::vector<DirectoryEntry>> NameCache::ListAfresh(InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(Directory* const entered, Enter(directory));
  return ReadAll(*entered, {.with_status = true});
}

absl::StatusOr<std::vector<DirectoryEntry>> NameCache::ListPrefix(InodeId directory,
                                                                  std::string_view prefix) {
  APPENDFS_ASSIGN_OR_RETURN(Directory* const entered, Enter(directory));
  APPENDFS_ASSIGN_OR_RETURN(const auto* const all, ListIfBusy(*entered, /*skips_rotated=*/true));
  std::vector<DirectoryEntry> entries;
  if (all != nullptr) {
    for (auto at = std::ranges::upper_bound(*all, prefix, {}, &DirectoryEntry::name);
         at != all->end() && at->name.starts_with(prefix); ++at)
      entries.push_back(*at);
    return entries;
  }
  for (std::string after(prefix); after.starts_with(prefix);) {
    APPENDFS_ASSIGN_OR_RETURN(
        const DirectoryPage page,
        ReadPage(directory, after, kPrefixNamesPerPage, {.skips_rotated = true}));
    for (const DirectoryEntry& entry : page.entries)
      if (entry.name.starts_with(prefix)) entries.push_back(entry);
    if (page.end || page.entries.empty()) break;
    after = page.entries.back().name;
  }
  entered->names.clear();
  return entries;
}

}  // namespace appendfs
