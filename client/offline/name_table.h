#pragma once

#include <cstddef>
#include <list>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "client/offline/offline_types.h"

namespace appendfs {

// Directory entries with LRU eviction, indexed by name and by inode. An inode has at most one name.
// A pointer to an entry is valid until the next Put or Erase. Not thread-safe.
class NameTable {
 public:
  explicit NameTable(size_t capacity) : capacity_(capacity) {}
  NameTable(const NameTable&) = delete;

  // The caller may change the attributes in the result, but not its inode or name.
  KnownName* Find(InodeId inode) const;
  KnownName* Find(InodeId parent, std::string_view name) const;
  // Inserts the entry as the most recently used one. It replaces those with its name or inode.
  void Put(KnownName entry);
  // Returns true if the name was present.
  bool Erase(InodeId parent, std::string_view name);
  const std::list<KnownName>& entries() const { return entries_; }  // least recently used first

 private:
  using Position = std::list<KnownName>::iterator;

  void Erase(Position position);

  const size_t capacity_;
  std::list<KnownName> entries_;
  absl::flat_hash_map<InodeId, Position> by_inode_;
  absl::flat_hash_map<std::pair<InodeId, std::string>, Position> by_name_;
};

}  // namespace appendfs
