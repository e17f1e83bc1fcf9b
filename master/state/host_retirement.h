#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "absl/container/flat_hash_set.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// The rule by which hosts retire (docs/design/security.md). The leader and the operation both use
// it, so that a host that has returned in between stays valid.

// Returns the identities that have a session other than a dismissed spool. Those are the hosts that
// run, and the silent ones.
inline absl::StatusOr<absl::flat_hash_set<uint64_t>> ReadActiveHosts(const KeyValueReader& tables) {
  absl::flat_hash_set<uint64_t> active;
  bool parses = true;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kSessions, "", "", [&](std::string_view, std::string_view value) {
        v1::SessionRecord session;
        parses = session.ParseFromArray(value.data(), static_cast<int>(value.size()));
        if (!session.dismissed()) active.insert(session.identity());
        return parses;
      }));
  if (parses) return active;
  return MakeError(v1::INPUT_OUTPUT, "the metadata tables are damaged: a session does not parse");
}

inline absl::StatusOr<uint64_t> ReadHostClock(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const auto stored, tables.Get(Table::kMeta, layout::kHostClockKey));
  return stored ? GetNumber(tables, layout::kHostClockKey) : 0;
}

enum class RetirementStep { kNone, kBeginWait, kWait, kEndWait, kRetire };

inline RetirementStep NextRetirementStep(const v1::IdentityRecord& host, bool is_active,
                                         uint64_t clock_ms) {
  if (host.ended() || host.retire_after_ms() == 0) return RetirementStep::kNone;
  if (is_active) return host.has_stopped_at_ms() ? RetirementStep::kEndWait : RetirementStep::kNone;
  if (!host.has_stopped_at_ms()) return RetirementStep::kBeginWait;
  return clock_ms >= host.stopped_at_ms() + host.retire_after_ms() ? RetirementStep::kRetire
                                                                   : RetirementStep::kWait;
}

}  // namespace appendfs
