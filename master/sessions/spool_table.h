#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/node_hash_map.h"
#include "common/clock.h"
#include "common/ids.h"
#include "proto/admin.pb.h"
#include "proto/meta_log.pb.h"
#include "proto/sessions.pb.h"

namespace appendfs {

// What the leader knows about the delivery of each spool (docs/design/spool.md). A lost host leaves
// a silent spool behind, so ticks and the summary never iterate over silent spools.
//
// Methods that return a NoteSpoolOp have already applied it, and the caller logs it for the next
// leader unless it is empty. A `client` must be in the table, except for Find and Remove. Owned by
// Sessions; not thread-safe.
class SpoolTable {
 public:
  // The fields up to `dismissed` mirror those of SessionRecord.
  struct Spool {
    v1::SpoolReportRecord report;
    uint64_t silent_since_ns = 0;
    uint64_t identity = 0;
    uint64_t copied_through = 0;
    bool superseded = false;
    bool dismissed = false;
    Duration last_keepalive{};  // monotonic; the leader's start until `has_called`
    bool has_called = false;    // the owner has contacted this leader
    uint64_t logged_contact_ns = 0;

    uint64_t bytes() const { return report.fill().bytes() + report.fill().refused_bytes(); }
  };

  // A spool is silent after `timeout` without contact, and stuck if it has records of that age.
  SpoolTable(const Clock& clock, Duration timeout) : clock_(clock), timeout_(timeout) {}

  void Load(ClientId client, const v1::SessionRecord& record);
  // Adds a new session, or hands an existing one to its next owner.
  void OnOpened(ClientId client, const v1::OpenSessionOp& request);
  void Remove(ClientId client);

  v1::NoteSpoolOp OnOwnerAlive(ClientId client, uint64_t identity);
  // `host` is the sender's host name.
  v1::NoteSpoolOp OnFill(ClientId client, const v1::SpoolFill& fill, std::string_view host);
  v1::NoteSpoolOp OnInherited(ClientId client, const v1::InheritedSpool& report,
                              std::string_view host);
  // Does nothing unless the spool is silent. Returns whether it has dismissed the spool.
  bool Dismiss(ClientId client);

  // Excludes a pause of the leader from the time without contact.
  void Extend(Duration pause);
  // Marks the spools that have become silent. The results have their `client_id`.
  std::vector<v1::NoteSpoolOp> MarkSilent();
  // Returns the superseded spools without copied batches that have been silent for `time`.
  std::vector<ClientId> FindExpired(Duration time) const;

  const Spool* Find(ClientId client) const;
  size_t size() const { return spools_.size(); }
  size_t CountOf(uint64_t identity) const;
  Duration IdleTime(const Spool& spool) const;
  v1::SessionInfo::Delivery DeliveryOf(const Spool& spool) const;
  // Returns up to `limit` spools that are waiting, stuck or silent, the oldest records first.
  std::vector<ClientId> ListUndelivered(size_t limit) const;
  v1::SpoolStatus Summarize() const;

 private:
  using ByTime = std::set<std::pair<uint64_t, ClientId>>;

  // Every change to a spool's indexed fields lies between these two calls.
  Spool& Unindex(ClientId client);
  void Index(ClientId client, const Spool& spool);
  Duration AgeOf(uint64_t wall_ns) const;
  ByTime ReportingWithRecords() const;

  const Clock& clock_;
  const Duration timeout_;
  absl::node_hash_map<ClientId, Spool> spools_;
  std::set<ClientId> reporting_;  // the spools that are not silent
  ByTime silent_;                 // silent and not dismissed, by the time of the oldest record
  ByTime expiring_;               // the candidates of FindExpired, by their last contact
  uint64_t silent_bytes_ = 0;     // the sum over `silent_`
  size_t dismissed_ = 0;
  absl::flat_hash_map<uint64_t, size_t> by_identity_;
};

}  // namespace appendfs
