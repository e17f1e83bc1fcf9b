#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "master/expiry/expiry_scan.h"
#include "master/state/expiry_rules.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Tries an operation on a snapshot, to find out whether a size limit would delete at once what it
// copies, moves or restores (docs/design/expiry.md). It changes nothing. Not thread-safe.
class ArrivalTrial {
 public:
  // A file or directory that comes under a size limit, or gets an earlier date there.
  struct Arrival {
    v1::InodeRecord record;
    AppliedLimit limit;
    bool is_growing = false;  // a file whose size only the chunkservers know
    bool is_charged = true;   // the usage of its directory's quota includes it
  };

  // Returns false if an operation of this kind has no arrivals.
  static bool IsNeededFor(const v1::MetaOp& op);
  // An operation that is refused, or was applied before, has no arrivals.
  static absl::StatusOr<ArrivalTrial> Begin(std::shared_ptr<const KeyValueReader> before,
                                            v1::MetaOp op, uint64_t now_ns);

  const std::vector<Arrival>& arrivals() const { return arrivals_; }

  // Returns QUOTA_EXCEEDED if the limit would remove an arrival, or another file that has arrived
  // since that one was written. Near the limit, this blocks for a scan of the rule.
  absl::Status Check(const TailLengths& tail_lengths) const;

 private:
  ArrivalTrial() = default;
  // `from` is the directory in which it had its name, if the operation tells.
  absl::Status AddIfArrived(InodeId inode, InodeId from);
  absl::Status Check(const Arrival& arrival, const TailLengths& tail_lengths) const;
  absl::Status NoRoomError(const v1::ExpiryRule& rule, bool is_removed_itself) const;
  // Returns the time after which another file's arrival belongs to the same import.
  absl::StatusOr<uint64_t> ImportBeganNs(const v1::InodeRecord& arrival) const;

  v1::MetaOp op_;
  std::string restored_path_;
  std::shared_ptr<const KeyValueReader> before_;
  std::shared_ptr<const KeyValueReader> after_;  // refers to `before_`
  std::vector<Arrival> arrivals_;
};

}  // namespace appendfs
