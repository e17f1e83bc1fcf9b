#include "fuse/inotify/directory_tracker.h"

#include <sys/inotify.h>

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "absl/hash/hash.h"
#include "client/log_queries.h"
#include "common/str_cat.h"

namespace appendfs::fuse {
namespace {

constexpr Duration kNewFilePollTime = std::chrono::seconds(3);
constexpr Duration kLargeDirectoryRetry = std::chrono::seconds(60);
// A directory that changes constantly is listed for at most a quarter of the time. The cap keeps an
// outage, during which a listing takes very long, from causing a long pause afterwards.
constexpr int kListingPauseFactor = 3;
constexpr Duration kMaxListingPause = std::chrono::seconds(1);
// The scans find a new watch within this time.
constexpr Duration kMaxWatchDelay = std::chrono::seconds(15);
constexpr size_t kMaxLocalRemovals = 4096;

}  // namespace

void DirectoryTracker::SetWatches(const Watches& watches) {
  std::map<InodeId, Directory> directories;
  std::map<InodeId, WatchedFile> files;
  for (const auto& [number, watch] : watches) {
    const InodeId inode = state_.inodes.ToInode(number);
    state_.kernel_names->Keep(inode);
    const std::optional<KernelNames::Known> known = state_.kernel_names->Find(inode);
    if (inode == state_.inodes.root() || (known && known->type == v1::DIRECTORY)) {
      directories[inode].watch = watch;
    } else if (known) {
      files[inode] = {watch.mask, known->name, known->type};
      directories.try_emplace(known->name.directory);
    }
  }
  has_update_ |= !std::ranges::equal(files, files_, [](const auto& one, const auto& other) {
    return one.first == other.first && one.second.mask == other.second.mask;
  });
  has_update_ |= directories.size() != directories_.size();
  for (auto& [inode, directory] : directories) {
    const auto old = directories_.find(inode);
    if (old == directories_.end()) continue;
    has_update_ |= old->second.watch.mask != directory.watch.mask;
    // A directory's first own watch needs ListingAtWatch, because events were filtered until now.
    if (old->second.watch.mask == 0 && directory.watch.mask != 0) continue;
    old->second.watch = directory.watch;
    directory = std::move(old->second);
  }
  for (const auto& [inode, directory] : directories_)
    if (inode && !directories.contains(inode)) state_.event_problems.Remove(inode);
  directories_ = std::move(directories);
  files_ = std::move(files);
}

std::optional<DirectoryTracker::Update> DirectoryTracker::Poll() {
  for (const LocalChanges::Change& change : state_.local_changes->Take()) ApplyLocalChange(change);
  NoteWronglyMissing();
  std::map<InodeId, Listing> fresh;
  for (auto& [inode, directory] : directories_)
    if (std::optional<Listing> listing = ListIfChanged(inode, directory)) {
      if (!directory.listing) {
        absl::StatusOr<Listing> first = ListingAtWatch(inode, directory, *listing);
        if (!first.ok()) {  // the next poll lists the directory again
          directory.cache_version.reset();
          continue;
        }
        directory.listing = *std::move(first);
      }
      fresh[inode] = *std::move(listing);
    }

  // All changed directories are compared at once, which pairs the halves of a move between them.
  Listing before, after;
  const std::set<EntryName> unsettled = state_.local_changes->UnsettledNames();
  for (auto& [inode, listing] : fresh) {
    Directory& directory = directories_[inode];
    for (const auto& [name, status] : listing)
      if (status.type == v1::REGULAR)
        directory.newest_file = std::max(directory.newest_file, status.inode);
    Listing old = *std::move(directory.listing);
    for (auto name = wrongly_missing_.lower_bound({inode, ""});
         directory.watch.mask != 0 && name != wrongly_missing_.end() &&
         name->first.directory == inode;
         name = wrongly_missing_.erase(name))
      old.erase(name->first);
    for (auto name = unsettled.lower_bound({inode, ""});
         name != unsettled.end() && name->directory == inode; ++name) {
      listing.erase(*name);
      if (const auto entry = old.find(*name); entry != old.end()) listing.insert(*entry);
      directory.cache_version.reset();
    }
    before.merge(old);
    after.insert(listing.begin(), listing.end());
    directory.listing = std::move(listing);
    has_update_ = true;
  }
  std::vector<Event> events = DiffListings(before, after);
  std::erase_if(events, [this](const Event& event) { return !IsWanted(event); });

  const Duration now = state_.clock.Monotonic();
  for (const Event& event : events)
    if (event.kind == Event::Kind::kCreate) new_files_[event.status.inode] = now + kNewFilePollTime;
  has_update_ |=
      std::erase_if(new_files_, [&](const auto& file) { return file.second <= now; }) > 0;
  if (!std::exchange(has_update_, false)) return std::nullopt;
  UpdateGate(events);
  return Update{std::move(events), FilesToPoll()};
}

void DirectoryTracker::NoteWronglyMissing() {
  if (state_.offline == nullptr) return;
  const Duration now = state_.clock.Monotonic();
  for (const auto& [directory, name] : state_.offline->TakeWronglyMissing()) {
    wrongly_missing_[{directory, name}] = now + kMaxWatchDelay;
    if (const auto found = directories_.find(directory); found != directories_.end())
      found->second.cache_version.reset();
  }
  std::erase_if(wrongly_missing_, [&](const auto& name) {
    const auto found = directories_.find(name.first.directory);
    return name.second <= now && (found == directories_.end() || found->second.watch.mask == 0);
  });
}

void DirectoryTracker::ApplyLocalChange(const LocalChanges::Change& change) {
  if (!change.status)
    local_removals_.push_back({state_.clock.WallNanos(), absl::Hash<EntryName>()(change.name)});
  if (local_removals_.size() > kMaxLocalRemovals) {
    local_removals_since_ns_ = local_removals_.front().time_ns;
    local_removals_.pop_front();
  }
  const auto found = directories_.find(change.name.directory);
  if (found == directories_.end()) return;
  std::optional<Listing>& listing = found->second.listing;
  if (!listing) return;
  found->second.cache_version.reset();
  const auto old = listing->extract(change.name);
  if (!change.status) return;
  listing->emplace(change.name, *change.status);
  // Growth must count from zero, or it would not match the bytes that this mount has written.
  if (change.was_free && change.status->size == 0)
    new_files_[change.status->inode] = state_.clock.Monotonic() + kNewFilePollTime;
  // A local writer has recreated a log that another client rotated a moment ago. The watches on the
  // old file must still get their event.
  if (old && change.was_free && old.mapped().inode != change.status->inode &&
      files_.contains(old.mapped().inode))
    listing->emplace(PlaceholderName(change.name.directory, old.mapped().inode), old.mapped());
}

std::optional<Listing> DirectoryTracker::ListIfChanged(InodeId inode, Directory& directory) {
  Client& client = state_.client;
  const Duration start = state_.clock.Monotonic();
  if (start < directory.next_listing) return std::nullopt;
  const uint64_t cache_version = client.DrawTicket();
  // The cache answers this, except when the mount's lease must be renewed.
  const absl::Status exists = client.Stat(inode).status();
  if (exists.ok() && directory.cache_version &&
      client.LeaseOfStatus(*directory.cache_version, inode) > Duration::zero())
    return std::nullopt;

  absl::StatusOr<Listing> listing = exists.ok() ? List(inode) : exists;
  const Duration end = state_.clock.Monotonic();
  directory.next_listing = end + std::min((end - start) * kListingPauseFactor, kMaxListingPause);
  if (listing.ok()) {
    state_.event_problems.Remove(inode);
    directory.cache_version = cache_version;
    return *std::move(listing);
  }
  if (HasReason(listing.status(), v1::NO_ENTRY)) {
    directory.next_listing = Duration::max();  // inode numbers are never reused
    return Listing();
  }
  if (HasReason(listing.status(), v1::TOO_LARGE)) {
    state_.event_problems.Add(inode, std::string(listing.status().message()));
    directory = {.watch = directory.watch, .next_listing = end + kLargeDirectoryRetry};
    directory.watch.since_ns = state_.clock.WallNanos();
    has_update_ = true;
  }
  return std::nullopt;
}

absl::StatusOr<Listing> DirectoryTracker::List(InodeId inode) {
  Listing listing;
  size_t rotated = 0;
  for (std::string after;;) {
    APPENDFS_ASSIGN_OR_RETURN(
        const DirectoryPage page,
        state_.client.ReadDirectory(inode, after, kListingPageEntries, /*with_status=*/true));
    for (const DirectoryEntry& entry : page.entries) {
      listing[{inode, entry.name}] =
          entry.status.value_or(FileStatus{.inode = entry.inode, .type = entry.type, .nlink = 1});
      if (entry.status && entry.status->rotated) ++rotated;
    }
    if (listing.size() > std::min(kMaxNames + rotated, kMaxNamesWithRotated))
      return MakeError(v1::TOO_LARGE,
                       StrCat("directory inode=", inode, " has more than ", kMaxNames,
                              " names, or ", kMaxNamesWithRotated,
                              " with its rotated files, so it gets no inotify events; use "
                              "subdirectories, or let the watcher poll"));
    if (page.end || page.entries.empty()) return listing;
    after = page.entries.back().name;
  }
}

absl::StatusOr<Listing> DirectoryTracker::ListingAtWatch(InodeId inode, const Directory& directory,
                                                         const Listing& now) const {
  Listing then = now;
  // A missed IN_CREATE costs a shipper the whole file, and a superfluous one costs it a stat. So a
  // recent entry counts as new, unless this mount has created it or the watcher may have it open.
  if (directory.watch.mask != 0)
    std::erase_if(then, [&](const auto& entry) {
      const auto known = state_.kernel_names->Find(entry.first);
      return entry.second.ctime_ns >= directory.watch.since_ns &&
             (!known || known->inode != entry.second.inode ||
              (known->found_at &&
               state_.kernel_names->UseOf(entry.first, InodeId()) != KernelNames::Use::kInUse));
    });
  // A removal may also precede the watch, so it is not reported for a name that is in use again.
  if (const uint32_t mask = directory.watch.mask; (mask & (IN_DELETE | IN_MOVED_FROM)) != 0) {
    APPENDFS_ASSIGN_OR_RETURN(const Listing all,
                              ListRemovedSince(inode, directory.watch.since_ns, mask));
    for (const auto& removed : all)
      if (!now.contains(removed.first)) then.insert(removed);
  }
  for (const auto& [file, watched] : files_) {
    if (watched.name.directory != inode) continue;
    const auto entry = now.find(watched.name);
    const auto known = state_.kernel_names->Find(watched.name);
    // Skip a file that is still there, or one that has lost its name through this mount.
    if (entry != now.end() && entry->second.inode == file) continue;
    if (!known || (known->inode != file && !known->found_at)) continue;
    std::erase_if(then, [old = file](const auto& other) { return other.second.inode == old; });
    then[watched.name] = {.inode = file, .type = watched.type};
  }
  return then;
}

absl::StatusOr<Listing> DirectoryTracker::ListRemovedSince(InodeId inode, uint64_t since_ns,
                                                           uint32_t mask) const {
  // A rename takes the place of the new name's IN_CREATE, so the watcher must get its IN_MOVED_TO.
  const bool takes_renames = (mask & IN_CREATE) == 0 || (mask & IN_MOVED_TO) != 0;
  const auto is_reported = [takes_renames](v1::LostName::Kind kind) {
    return kind == v1::LostName::REMOVED || (takes_renames && kind != v1::LostName::CLOSED);
  };
  Listing removed;
  since_ns = std::max(since_ns, local_removals_since_ns_);
  const absl::StatusOr<FileStatus> status = state_.client.Stat(inode);
  if (status.ok() && status->ctime_ns < since_ns) return removed;
  std::set<size_t> local;
  for (const LocalRemoval& removal : local_removals_)
    if (removal.time_ns >= since_ns) local.insert(removal.name_hash);

  // The client of the option `offline` does not pass this request on.
  auto* const master =
      dynamic_cast<LogQueries*>(state_.offline ? &poller_.PollingClient() : &state_.client);
  v1::ListLostNamesRequest request;
  request.set_inode(inode.value());
  request.set_from_sequence(since_ns / 1000);
  for (bool has_more = master != nullptr; has_more && removed.size() < kMaxNames;) {
    const absl::StatusOr<v1::ListLostNamesResponse> answer = master->ListLostNames(request);
    // A guest's directory may be gone.
    if (HasReason(answer.status(), v1::NO_ENTRY)) break;
    APPENDFS_RETURN_IF_ERROR(answer.status());
    const v1::ListLostNamesResponse& page = *answer;
    for (const v1::LostName& lost : page.names())
      if (const EntryName name{inode, lost.name()};
          is_reported(lost.kind()) && !local.contains(absl::Hash<EntryName>()(name)))
        removed[name] = {.inode = InodeId(lost.inode()), .type = v1::REGULAR};
    has_more = page.has_more();
    request.set_from_sequence(page.next_sequence());
  }
  return removed;
}

bool DirectoryTracker::IsWanted(const Event& event) const {
  const auto is_watched = [this](InodeId inode) {
    const auto directory = directories_.find(inode);
    return directory != directories_.end() && directory->second.watch.mask != 0;
  };
  // Any file in the kernel's cache may have a watch that has not been found yet.
  return is_watched(event.name.directory) || is_watched(event.new_name.directory) ||
         (event.kind != Event::Kind::kCreate &&
          (files_.contains(event.status.inode) || state_.inodes.Knows(event.status.inode) ||
           state_.inodes.Knows(SealedNodeOf(event.status.inode))));
}

void DirectoryTracker::UpdateGate(const std::vector<Event>& events) const {
  std::map<InodeId, InodeId> newest_files;
  for (const auto& [inode, directory] : directories_)
    if (directory.watch.mask != 0 && directory.listing) newest_files[inode] = directory.newest_file;
  std::vector<InodeId> created;
  for (const Event& event : events)
    if (event.kind == Event::Kind::kCreate) created.push_back(event.status.inode);
  state_.creation_gate->OnListed(std::move(newest_files), created);
}

PolledFiles DirectoryTracker::FilesToPoll() const {
  PolledFiles files;
  // A size of 0 announces a file once, for the appends before its watch was found.
  for (const auto& [inode, watched] : files_)
    if ((watched.mask & IN_MODIFY) != 0) files.try_emplace(inode);
  for (const auto& [inode, directory] : directories_) {
    if (!directory.listing) continue;
    for (const auto& [name, status] : *directory.listing) {
      const bool from_start = files.contains(status.inode) || new_files_.contains(status.inode);
      const bool by_directory = (directory.watch.mask & IN_MODIFY) != 0;
      if (status.type != v1::REGULAR || (!from_start && !by_directory)) continue;
      PolledFile& file = files[status.inode];
      if (file.name.directory && !by_directory) continue;  // prefer the watched hard link
      file.name = name;
      file.directory_names = directory.listing->size();
      if (from_start) continue;
      file.size = status.size;
      file.cache_version = directory.cache_version;
    }
  }
  return files;
}

}  // namespace appendfs::fuse
