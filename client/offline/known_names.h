#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "client/offline/offline_types.h"

namespace appendfs {

// Directory entries with LRU eviction, indexed by name, by inode and by log. An inode has at most
// one name. A pointer to an entry is valid until the next Put or Erase. Not thread-safe.
class NameTable {
 public:
  explicit NameTable(size_t capacity) : capacity_(capacity) {}
  NameTable(const NameTable&) = delete;

  // The caller may change the attributes in the result, but not its inode, log or name.
  KnownName* Find(InodeId inode) const;
  KnownName* Find(InodeId parent, std::string_view name) const;
  KnownName* FindLog(InodeId log) const;  // never finds a rotated file
  // Inserts the entry as the most recently used one. It replaces those with its name, inode or log.
  void Put(KnownName entry);
  // Returns true if the name was present.
  bool Erase(InodeId parent, std::string_view name);
  void Clear() {
    while (!entries_.empty()) Erase(entries_.begin());
  }
  const std::list<KnownName>& entries() const { return entries_; }  // least recently used first

 private:
  using Position = std::list<KnownName>::iterator;

  void Erase(Position position);

  const size_t capacity_;
  std::list<KnownName> entries_;
  absl::flat_hash_map<InodeId, Position> by_inode_, by_log_;
  absl::flat_hash_map<std::pair<InodeId, std::string>, Position> by_name_;
};

// What a host remembers of the namespace below its mount's root, for use during an outage. It has
// two tiers, so that a `find` or a backup cannot evict the names that loggers need:
//
//   seen  every name that was looked up or listed; only in memory
//   used  files opened for writing, directories created and symlinks followed, with their
//         ancestors; the owner saves these in the spool
//
// Both have one entry for each log, with its latest file that the host has seen. The new names of
// rotated files are kept apart, and only in memory.
//
// Does no I/O. Not thread-safe.
class KnownNames {
 public:
  static constexpr size_t kMaxUsed = 10'000, kMaxSeen = 32'768;

  // `base` is the path of `root` in the cluster.
  KnownNames(std::string base, KnownNode root, size_t max_used = kMaxUsed,
             size_t max_seen = kMaxSeen);

  // Inserts a saved entry. Call it in the order of used().
  void Restore(KnownName entry) { used_.Put(std::move(entry)); }
  // Forgets everything, and starts again with another root. The listener is not called.
  void Reset(KnownNode root, const std::vector<KnownName>& used);
  // Sets a function that gets each change of a used name, with the version that includes it. An
  // entry without an inode stands for a removal.
  using Listener = std::function<void(uint64_t version, const KnownName&)>;
  void SetListener(Listener listener) { listener_ = std::move(listener); }
  // Repeats a change that a listener has received.
  void Replay(const KnownName& change);

  // These record responses of the cluster. A size from OnSeen is only a lower bound.
  void OnSeen(KnownName entry);
  void OnAttributes(const KnownNode& node);
  // Gives the name of a log's earlier file to its current one. The size is only a lower bound.
  void OnCurrentFile(const KnownNode& node);
  void OnMissing(InodeId parent, std::string_view name);
  void OnRenamed(InodeId parent, std::string_view name, InodeId new_parent,
                 std::string_view new_name, bool exchange);
  void OnSymlinkRead(InodeId inode, const std::string& target);
  void RaiseSize(InodeId inode, uint64_t size);
  void MarkUsed(InodeId inode);

  const KnownNode* Find(InodeId inode) const;
  const KnownNode* Find(InodeId parent, std::string_view name) const;
  const KnownName* FindLog(InodeId log) const;
  bool IsUsed(InodeId inode) const { return used_.Find(inode) != nullptr; }
  // Returns nullopt if the inode or one of its ancestors is unknown.
  std::optional<OfflinePath> PathOf(InodeId inode) const;

  const std::string& base() const { return base_; }
  const KnownNode& root() const { return root_; }
  const std::list<KnownName>& used() const { return used_.entries(); }
  // Increases when a used name, its inode or its permissions change. Sizes and times do not count,
  // because they change with every append.
  uint64_t version() const { return version_; }

 private:
  const KnownName* FindEntry(InodeId inode) const;
  void OnChanged(const KnownName& used);

  const std::string base_;
  KnownNode root_;
  NameTable used_, seen_, rotated_;
  uint64_t version_ = 0;
  Listener listener_;
};

}  // namespace appendfs
