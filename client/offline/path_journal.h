#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "client/offline/offline_format.h"
#include "client/restart/restart_journal.h"

namespace appendfs {

// What an offline mount keeps in its keeper's shared memory, so that the next daemon continues the
// same pending paths. The files in the spool directory are not enough for that, because they are
// saved late. Without a journal nothing is stored or found. Thread-safe.
class PathJournal {
 public:
  explicit PathJournal(RestartJournal* journal) : journal_(journal) {}

  // What the first daemon has started with. `names` has only the facts and the root.
  struct Root {
    offline_format::Names names;
    InodeId first_number;
  };
  void SaveRoot(const Root& root) const;
  std::optional<Root> LoadRoot() const;

  // The outcome of a path is its real inode, or an unset inode if it was refused. It is saved
  // before the path's batches are moved, and holds only if the spool no longer has them.
  void SaveOutcome(InodeId number, InodeId inode) const;
  std::optional<InodeId> LoadOutcome(InodeId number) const;
  void EraseOutcome(InodeId number) const;
  // Erases the records of one path.
  void ErasePath(InodeId number) const;
  // Erases the records of the paths for which `is_gone` returns true.
  void ErasePaths(absl::FunctionRef<bool(InodeId number)> is_gone) const;

  // The entry that this thread's request has created, in this daemon or an earlier one.
  void NoteCreated(InodeId number) const;
  std::optional<InodeId> FindCreated() const;

  using Name = std::pair<InodeId, std::string>;  // a directory, and a name in it
  void SaveMissing(const Name& name) const;
  void EraseMissing(const Name& name) const;
  std::vector<Name> LoadMissing() const;

  void SaveSize(InodeId inode, uint64_t size) const;
  // Calls `keeps` with each saved size, and erases those for which it returns false.
  void VisitSizes(absl::FunctionRef<bool(InodeId, uint64_t)> keeps) const;

  bool is_successor() const { return journal_ != nullptr && journal_->restarts > 0; }
  // Returns OfflineAccess::NumberOf for each file handle of an earlier daemon.
  std::vector<InodeId> OpenNumbers() const;

  // The changes of used names that the spool directory does not have yet (KnownNames::Listener).
  void SaveNameChange(uint64_t version, const KnownName& change) const;
  std::vector<KnownName> LoadNameChanges() const;  // oldest first
  // Erases the changes of earlier daemons, and this one's up to `version`.
  void EraseNameChanges(uint64_t version) const;

 private:
  RestartJournal* const journal_;
};

}  // namespace appendfs
