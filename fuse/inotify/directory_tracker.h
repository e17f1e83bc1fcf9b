#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "fuse/inotify/growth_poller.h"
#include "fuse/inotify/listing_diff.h"
#include "fuse/inotify/watch_scanner.h"
#include "fuse/state/mount_state.h"

namespace appendfs::fuse {

// Detects names that other clients create, rename and remove. The master's invalidation names only
// the directory, so the tracker keeps a listing of each watched directory, lists it again after a
// change, and compares the two. It also lists the directory of each watched file, but reports only
// the files there that may be watched. Owned by InotifyRelay and used by its thread.
class DirectoryTracker {
 public:
  // A larger directory is not tracked, because every change in it costs a complete listing. Rotated
  // files never grow, so they count only towards the second limit.
  static constexpr size_t kMaxNames = 10'000, kMaxNamesWithRotated = 100'000;

  DirectoryTracker(MountState& state, GrowthPoller& poller)
      : state_(state), poller_(poller), local_removals_since_ns_(state.clock.WallNanos()) {}

  void SetWatches(const Watches& watches);

  struct Update {
    std::vector<Event> events;
    PolledFiles files;  // all files to check for growth from now on
  };
  // Returns nullopt if nothing has changed. Blocks while the master is unavailable.
  std::optional<Update> Poll();
  bool is_idle() const { return directories_.empty(); }

 private:
  struct Directory {
    Watch watch;  // the mask is 0 if only files in the directory are watched
    std::optional<Listing> listing;
    std::optional<uint64_t> cache_version;  // from before the listing; unset if that is outdated
    Duration next_listing{};
    InodeId newest_file;  // the highest inode number of a regular file in any listing so far
  };

  void NoteWronglyMissing();
  void ApplyLocalChange(const LocalChanges::Change& change);
  // Returns a new listing if the directory has changed and could be listed.
  std::optional<Listing> ListIfChanged(InodeId inode, Directory& directory);
  absl::StatusOr<Listing> List(InodeId inode);
  // Estimates what a directory contained when its watches were added, which was up to one scan
  // before they were found.
  absl::StatusOr<Listing> ListingAtWatch(InodeId inode, const Directory& directory,
                                         const Listing& now) const;
  // Returns the files that other clients have removed or renamed in a directory, as far as the
  // master has recorded them (master/state/lost_names.h). `mask` is that of the directory's
  // watches.
  absl::StatusOr<Listing> ListRemovedSince(InodeId inode, uint64_t since_ns, uint32_t mask) const;
  bool IsWanted(const Event& event) const;
  void UpdateGate(const std::vector<Event>& events) const;
  PolledFiles FilesToPoll() const;

  MountState& state_;
  GrowthPoller& poller_;
  // The recent removals through this mount, whose events the kernel has sent. Oldest first.
  struct LocalRemoval {
    uint64_t time_ns = 0;
    size_t name_hash = 0;
  };
  std::deque<LocalRemoval> local_removals_;
  uint64_t local_removals_since_ns_;  // they are complete from this time on
  std::map<InodeId, Directory> directories_;
  struct WatchedFile {
    uint32_t mask = 0;
    EntryName name;  // the kernel's name for the file at the last scan
    v1::FileType type = v1::REGULAR;
  };
  std::map<InodeId, WatchedFile> files_;
  // Files that were just created in a watched directory, and until when they are polled for a
  // watch that has not been found yet.
  std::map<InodeId, Duration> new_files_;
  // Names that an outage has made the mount report as missing. A program waits for their IN_CREATE.
  // Each is kept until the given time, in case its directory's watch has not been found yet.
  std::map<EntryName, Duration> wrongly_missing_;
  bool has_update_ = false;
};

}  // namespace appendfs::fuse
