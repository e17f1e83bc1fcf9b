#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "common/executor.h"
#include "master/base/events.h"
#include "master/base/session_table.h"
#include "master/sessions/open_inodes.h"
#include "master/tables/meta_log.h"
#include "proto/admin.pb.h"
#include "proto/master.pb.h"
#include "proto/sessions.pb.h"

namespace appendfs {

// Returns the SESSION_EXPIRED error for `client`, with the remedy.
absl::Status NoSession(ClientId client);

struct SessionOptions {
  // A session expires this long after its last KeepAlive. A spool session becomes silent instead.
  Duration timeout = std::chrono::seconds(180);
  Duration tick = std::chrono::seconds(1);  // interval between checks for expired sessions
  // The limits on spool sessions, which include those of lost hosts. Each is a record in the
  // metadata and in the leader's memory. The second limit keeps one client, such as a guest, from
  // locking out all others. Both refuse new sessions, and never end an old one.
  size_t max_spools = 1'000'000;
  size_t max_spools_per_identity = 250'000;
  // A spool session ends after this long without a KeepAlive, once another mount has replaced it
  // and found none of its batches. That is normally the same host after a power loss. But the
  // master cannot distinguish it from a clone of a host that is only partitioned, so the timeout is
  // long.
  Duration superseded_timeout = std::chrono::hours(30 * 24);
  ClusterEvents* events = ClusterEvents::None();
};

// What the leader knows about a spool's records.
struct SpoolDelivery {
  v1::SessionInfo::Delivery state = v1::SessionInfo::DELIVERY_UNSPECIFIED;
  v1::SpoolReportRecord report;
};

// Manages client sessions on the leader. Opening and ending a session go through the log;
// keep-alives and timeouts are tracked in memory. Also purges orphans that are no longer open.
//
// The owner creates OpenInodes first (the log's gate), then the log, then this object, then its
// users. It calls `Start` when garbage chunks can be accepted, and MetaLog::Stop before it destroys
// any of them. Thread-safe; callbacks run on the log's thread.
class Sessions : public SessionTable {
 public:
  // Loads the sessions and orphans from the metadata.
  static absl::StatusOr<std::unique_ptr<Sessions>> Create(const SessionOptions& options,
                                                          MetaLog& log, OpenInodes& open_inodes,
                                                          const Clock& clock);
  // Sets the listener that is called when a session has ended. Call before `Start` and before any
  // request.
  using EndListener = std::function<void(ClientId)>;
  virtual void OnEnd(EndListener listener) = 0;
  // Returns the regular sessions in ascending order.
  virtual std::vector<ClientId> clients() const = 0;
  // Returns the clients that may hold file locks.
  virtual std::vector<ClientId> MayHaveLocks() const = 0;
  // Returns the time since the client's last KeepAlive, or zero if it has no session. For a spool,
  // this includes the time under earlier leaders.
  virtual Duration IdleTime(ClientId client) const = 0;
  // Starts to expire sessions and to purge orphans. `garbage` receives the chunks of purged files.
  // `executor` must be dedicated to this object.
  using GarbageSink = std::function<void(std::vector<ChunkHandle>)>;
  virtual void Start(GarbageSink garbage, std::unique_ptr<Executor> executor) = 0;
  void Start(GarbageSink garbage) { Start(std::move(garbage), MakeThreadExecutor("sessions")); }

  using OpenDone = absl::AnyInvocable<void(absl::StatusOr<ClientId>) &&>;
  virtual void Open(const v1::OpenSessionOp& request, OpenDone done) = 0;
  // Opens a session. `identity` is the client's identity number, or 0 if it has none.
  void Open(const std::string& description, uint64_t identity, OpenDone done) {
    v1::OpenSessionOp request;
    request.set_description(description);
    request.set_identity(identity);
    Open(request, std::move(done));
  }
  // Opens a session for a spool (docs/design/spool.md). Such a session does not time out unless it
  // is superseded, and has neither locks nor open files. If `request` names an existing session and
  // its owner has not changed, resumes that one instead. Fails with NO_SPACE if there are too many
  // spools.
  virtual void OpenSpool(v1::OpenSessionOp request, OpenDone done) = 0;
  void OpenSpool(const std::string& description, uint64_t identity, OpenDone done) {
    v1::OpenSessionOp request;
    request.set_description(description);
    request.set_identity(identity);
    OpenSpool(std::move(request), std::move(done));
  }
  // Records a mount's report about a spool session from which it has inherited batches. Returns
  // SESSION_EXPIRED if that session was ended, so that nothing is known about those batches.
  virtual absl::StatusOr<v1::SpoolState> RecordInherited(ClientId spool,
                                                         const v1::InheritedSpool& report,
                                                         std::string_view host) = 0;
  virtual bool IsSpool(ClientId client) const = 0;
  // Returns the identity that owns the session, or 0 if it was opened without one or does not
  // exist.
  virtual uint64_t IdentityOf(ClientId client) const = 0;
  using CloseDone = absl::AnyInvocable<void(absl::Status) &&>;
  // Ends a session. `delivered` means that a spool has delivered all its batches; see
  // CloseSessionRequest.
  virtual void Close(ClientId client, bool delivered, CloseDone done) = 0;
  void Close(ClientId client, CloseDone done) { Close(client, false, std::move(done)); }
  // Renews the session, or returns SESSION_EXPIRED. `identity` is that of the caller, which
  // CallAuthorizer has already checked. It becomes the owner of a spool session that had none, and
  // of any session that had another owner.
  virtual absl::Status KeepAlive(ClientId client, uint64_t identity) = 0;
  absl::Status KeepAlive(ClientId client) { return KeepAlive(client, 0); }
  // Records the usage that a spool reports. Emits events when the spool starts to fill, is nearly
  // full and is empty again.
  virtual void RecordFill(ClientId spool, const v1::SpoolFill& fill, std::string_view host) = 0;
  virtual SpoolDelivery DeliveryOf(ClientId spool) const = 0;
  // The cost of the next two does not depend on the number of silent spools; see SpoolTable.
  virtual v1::SpoolStatus SummarizeSpools() const = 0;
  virtual std::vector<ClientId> ListUndelivered(size_t limit) const = 0;
  // Implements Sessions.DismissSpools (sessions.proto). `done` runs when the change is durable.
  using DismissDone = absl::AnyInvocable<void(absl::StatusOr<v1::DismissSpoolsResponse>) &&>;
  virtual void DismissSpools(const v1::DismissSpoolsRequest& request, DismissDone done) = 0;
  // Records the release that a client runs, in memory only.
  virtual void RecordVersion(ClientId client, std::string_view version) = 0;
  // Returns the client's release, or an empty string if it has not contacted this leader.
  virtual std::string VersionOf(ClientId client) const = 0;
  // Returns the number of sessions for each known release. Spool sessions are not counted, because
  // their process has a regular session too.
  virtual std::map<std::string, uint32_t> CountByVersion() const = 0;
  virtual absl::Status Reclaim(ClientId client, const std::vector<InodeId>& inodes) = 0;

  // Returns OK if the session is live, and SESSION_EXPIRED with the remedy otherwise.
  virtual absl::Status Check(ClientId client) const = 0;
  // Returns OK if a mutation may be proposed to the log. Returns SESSION_EXPIRED without a live
  // session, and SEQUENCE_FORGOTTEN for a delayed duplicate of a mutation for which the client has
  // already confirmed the response.
  virtual absl::Status Admit(const v1::MutationId& mutation) = 0;
  // Caches the result of a mutation that changed nothing, and is therefore not stored in the
  // metadata. A delayed duplicate must get the same result: it could succeed now, although the
  // client has moved on. If `answer` is stored in the metadata, it comes from a duplicate that did
  // succeed, and replaces the cached result.
  virtual void Remember(const v1::MutationId& mutation, const v1::MetaResult& answer) = 0;
  virtual std::optional<v1::MetaResult> Remembered(const v1::MutationId& mutation) const = 0;

  // Proposes to purge the orphans that are no longer open, if there are any. Called after files
  // were closed.
  virtual void PurgeOrphans() = 0;

  virtual Duration timeout() const = 0;
};

}  // namespace appendfs
