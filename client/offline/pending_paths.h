#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "client/offline/offline_types.h"

namespace appendfs {

// The paths that were opened or created without the cluster, in that order. An entry is *pending*
// until its path has been resolved. After that it is kept for as long as programs use its
// provisional inode number.
//
// Does no I/O: the owner saves the entries whenever version() has changed. Not thread-safe.
class PendingPaths {
 public:
  static constexpr size_t kMaxPending = 10'000;

  // `saved` are the entries of earlier clients, whose numbers are all below `first_number`.
  // Those from `first_open` on belong to earlier daemons of the same mount, and still take records.
  PendingPaths(InodeId first_number, std::vector<PendingPath> saved,
               InodeId first_open = InodeId());

  // Adds a pending entry and assigns its number, which is also its node unless that is set. Returns
  // null if there are too many.
  const PendingPath* Add(PendingPath entry);
  // Records a chmod or chown of the node that `entry` has made, in all paths that lead through it.
  void SetAttributes(const PendingPath& entry, std::optional<uint32_t> mode,
                     std::optional<uint32_t> uid, std::optional<uint32_t> gid);
  void OnTaken(InodeId number) { entries_.at(number).is_taken = true; }
  void OnResolved(InodeId number, InodeId inode);
  void OnRefused(InodeId number);
  // Makes a real directory of the host's former root stand for its counterpart in the new one.
  void OnMoved(InodeId old, InodeId inode);
  // Drops the resolved entries that are not `in_use`. Does nothing while any path is pending,
  // because its steps may name them.
  void Trim(absl::FunctionRef<bool(const PendingPath&)> in_use);

  // Returns the entry with this number, pending or resolved, or null.
  const PendingPath* Find(InodeId number) const;
  // Return the oldest pending entry for a node or a path, or null. PendingFor also takes a number.
  const PendingPath* PendingFor(InodeId node) const;
  const PendingPath* PendingAt(const std::string& path) const;
  // Entries of earlier mounts take no more records, because their batch numbers must not be reused.
  bool TakesRecords(InodeId number) const { return number >= first_open_; }
  // Returns the pending entry to which this user's records for the path are added, or null.
  const PendingPath* OpenAt(const std::string& path, uint32_t uid) const;
  bool HasPendingAtOrBelow(const std::string& path) const;
  bool HasPendingOfUser(const std::string& path, uint32_t uid) const;
  bool has_pending() const { return !by_path_.empty(); }
  // Returns true if an older entry for the same path or for an ancestor must be resolved first.
  bool MustWait(const PendingPath& entry) const;
  std::vector<InodeId> PendingNumbers() const;  // oldest first
  // Returns the real inode for any inode that a program may know, or nullopt if there is none.
  std::optional<InodeId> RealInode(InodeId node) const;

  const std::map<InodeId, PendingPath>& entries() const { return entries_; }
  uint64_t version() const { return version_; }
  // Returns the numbers of the entries that were added, changed or dropped since the last call.
  std::set<InodeId> TakeChanged() { return std::exchange(changed_, {}); }

 private:
  void Index(const PendingPath& entry);
  void Unindex(const PendingPath& entry);
  void OnChanged(InodeId number) {
    changed_.insert(number);
    ++version_;
  }

  const InodeId first_open_;
  InodeId next_number_;
  std::map<InodeId, PendingPath> entries_;
  // The numbers of the pending entries, by path and by node.
  std::set<std::pair<std::string, InodeId>> by_path_;
  std::set<std::pair<InodeId, InodeId>> by_node_;
  std::map<InodeId, InodeId> moved_;
  std::set<InodeId> changed_;
  uint64_t version_ = 0;
};

}  // namespace appendfs
