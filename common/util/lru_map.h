#pragma once

#include <cstddef>
#include <iterator>
#include <list>
#include <utility>

#include "absl/container/flat_hash_set.h"
#include "absl/hash/hash.h"

namespace appendfs {

// A hash map with a fixed capacity and LRU eviction. A pointer to a value stays valid until its
// entry is evicted or erased. Not thread-safe.
template <class Key, class Value>
class LruMap {
 public:
  using Entry = std::pair<const Key, Value>;

  explicit LruMap(size_t capacity) : capacity_(capacity) {}
  LruMap(const LruMap&) = delete;
  LruMap& operator=(const LruMap&) = delete;

  // Returns the value and marks it as most recently used, or returns null if the key is absent.
  Value* Find(const Key& key) const {
    const auto found = index_.find(key);
    if (found == index_.end()) return nullptr;
    return &Touch(*found)->second;
  }
  // Returns the value, inserting a default one if necessary, and whether it was inserted.
  std::pair<Value*, bool> FindOrMake(const Key& key) {
    if (Value* const found = Find(key)) return {found, false};
    while (is_full()) (void)TakeOldest();
    entries_.emplace_front(key, Value());
    index_.insert(entries_.begin());
    return {&entries_.front().second, true};
  }
  Value& operator[](const Key& key) { return *FindOrMake(key).first; }

  // Removes the key's entry. Returns true if the key was present.
  bool Erase(const Key& key) {
    const auto found = index_.find(key);
    if (found == index_.end()) return false;
    const Position position = *found;
    index_.erase(found);
    entries_.erase(position);
    return true;
  }
  // Removes the entries for which `is_obsolete(key, value)` is true. The others keep their order.
  template <class Predicate>
  void EraseIf(Predicate is_obsolete) {
    for (Position next = entries_.begin(); next != entries_.end();) {
      const Position position = next++;
      if (!is_obsolete(position->first, position->second)) continue;
      index_.erase(position);
      entries_.erase(position);
    }
  }
  void Clear() {
    index_.clear();
    entries_.clear();
  }
  // Removes and returns the least recently used entry, for callers that must handle evictions. The
  // map must not be empty.
  Entry TakeOldest() {
    const Position oldest = std::prev(entries_.end());
    index_.erase(oldest);
    Entry taken = std::move(*oldest);
    entries_.erase(oldest);
    return taken;
  }
  // Returns the least recently used entry without marking it as used. The map must not be empty.
  const Entry& oldest() const { return entries_.back(); }
  bool is_full() const { return entries_.size() >= capacity_; }
  size_t size() const { return entries_.size(); }

 private:
  using Position = typename std::list<Entry>::iterator;
  struct Hash {
    using is_transparent = void;
    size_t operator()(const Key& key) const { return absl::Hash<Key>()(key); }
    size_t operator()(Position position) const { return absl::Hash<Key>()(position->first); }
  };
  struct Same {
    using is_transparent = void;
    bool operator()(Position one, Position other) const { return one == other; }
    bool operator()(Position one, const Key& key) const { return one->first == key; }
    bool operator()(const Key& key, Position one) const { return one->first == key; }
  };

  Position Touch(Position position) const {
    entries_.splice(entries_.begin(), entries_, position);
    return position;
  }

  const size_t capacity_;
  mutable std::list<Entry> entries_;  // the entries, most recently used first
  absl::flat_hash_set<Position, Hash, Same> index_;
};

}  // namespace appendfs
