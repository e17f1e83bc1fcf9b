#pragma once

#include <optional>
#include <set>
#include <utility>

#include "client/offline/path_journal.h"
#include "client/spool/provisional_inode.h"

namespace appendfs {

// The names that the host has reported as missing without asking the cluster. A program may act on
// that answer much later: logrotate skips `app.log.1`, and then renames `app.log` onto it. So a
// name stays here until the cluster confirms the guess, or the program has learned otherwise.
// Owned by OfflineNamespace; not thread-safe.
class MissingNames {
 public:
  using Name = PathJournal::Name;
  static constexpr size_t kMaxNames = 100'000;

  explicit MissingNames(PathJournal journal) : journal_(journal) {
    for (Name& name : journal.LoadMissing()) unverified_.insert(std::move(name));
  }

  // Returns false if there are too many.
  bool Add(const Name& name) {
    if (Contains(name)) return true;
    if (unverified_.size() + existing_.size() >= kMaxNames) return false;
    journal_.SaveMissing(name);
    unverified_.insert(name);
    return true;
  }
  bool Contains(const Name& name) const {
    return unverified_.contains(name) || existing_.contains(name);
  }
  void Erase(const Name& name) {
    wrong_.erase(name);
    if (unverified_.erase(name) + existing_.erase(name) > 0) journal_.EraseMissing(name);
  }
  // Records that the guess was wrong.
  void OnExists(const Name& name) {
    if (unverified_.erase(name) == 0) return;
    existing_.insert(name);
    wrong_.insert(name);
  }
  // Returns the names that have turned out to exist since the last call.
  std::set<Name> TakeWrong() { return std::exchange(wrong_, {}); }
  // Moves the names in a provisional directory to the real one, or drops them if `inode` is unset.
  void OnResolved(InodeId provisional, InodeId inode) {
    for (auto at = unverified_.lower_bound({provisional, ""});
         at != unverified_.end() && at->first == provisional;) {
      const Name name = *at++;
      if (inode) {
        journal_.SaveMissing({inode, name.second});
        unverified_.emplace(inode, name.second);
      }
      Erase(name);
    }
  }
  // Returns a name to look up in the cluster. Provisional directories sort last.
  std::optional<Name> NextUnverified() const {
    if (unverified_.empty() || IsProvisional(unverified_.begin()->first)) return std::nullopt;
    return *unverified_.begin();
  }

 private:
  const PathJournal journal_;
  std::set<Name> unverified_, existing_, wrong_;
};

}  // namespace appendfs
