#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "client/spool/spool_shares.h"

namespace appendfs {

// Running totals over the logs of a spool, so that a step for one log never visits the others. Part
// of a SpoolCore; not thread-safe.
class SpoolTotals {
 public:
  struct Log {
    std::string name;  // as in SpooledPaths::NameOf
    uint64_t journal_bytes = 0, written_batches = 0, batches = 0;
    uint64_t provisional_files = 0, unwritten_provisional_bytes = 0;
    std::optional<uint64_t> oldest_ns = std::nullopt;
    SequenceRange held = SequenceRange::Empty();
  };

  // Replaces what the totals have of a log. With nullopt, it has left the spool.
  void Set(InodeId inode, std::optional<Log> log);

  uint64_t written_batches() const { return sums_.written_batches; }
  // Sets the fields that depend on all logs.
  void AddTo(SpoolContents& contents) const;
  // Updates the logs that have changed since the last call with the same `shares`, and adds the
  // large logs to its new budget. `refused` has the bytes in refused/ by name.
  void UpdateShares(std::map<std::string, uint64_t> refused, SpoolShares& shares);

 private:
  // `sign` is 1 or -1.
  void Count(InodeId inode, const Log& log, int sign);

  // The logs with one path share their size. One without a known path is alone.
  using ShareKey = std::pair<std::string, InodeId>;

  std::map<InodeId, Log> logs_;
  std::set<InodeId> unshared_;  // changed since UpdateShares
  Log sums_;
  std::multiset<uint64_t> oldest_ns_;
  std::multiset<Sequence> oldest_held_, newest_held_;
  std::map<ShareKey, uint64_t> share_bytes_;
  std::set<std::pair<uint64_t, ShareKey>> shares_by_size_;
};

}  // namespace appendfs
