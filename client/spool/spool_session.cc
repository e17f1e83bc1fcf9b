#include "client/spool/spool_session.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "client/local_host.h"
#include "client/rpc/open_session_request.h"
#include "client/spool/spool_identity.h"
#include "common/planted.h"
#include "common/protocol.h"
#include "common/version.h"

namespace appendfs {

SpoolSession::SpoolSession(MasterClient& master, const Clock& clock, SpoolIdentity& identity,
                           std::string cluster_uuid, std::string description, Owner owner)
    : master_(master),
      clock_(clock),
      identity_(identity),
      cluster_uuid_(std::move(cluster_uuid)),
      description_(std::move(description)),
      owner_(std::move(owner)),
      first_own_(identity.first_sequence()) {
  Publish();
}

absl::Status SpoolSession::Defer() {
  // The directory may be a copy, and the master cannot be asked. If the next mount attributed this
  // mount's batches to the old session, they could be dropped as duplicates of another copy's.
  if (const ClientId previous = identity_.client()) {
    SpoolIdentity::Sessions sessions{.earlier = identity_.sessions().earlier};
    sessions.earlier.push_back({identity_.generation() - 1, previous});
    APPENDFS_RETURN_IF_ERROR(identity_.SetSessions(std::move(sessions)));
  }
  started_ = true;
  Publish();
  absl::MutexLock lock(&mutex_);
  deferred_ = true;
  return absl::OkStatus();
}

absl::StatusOr<bool> SpoolSession::EndDeferral(SequenceRange held, Duration deadline) {
  APPENDFS_RETURN_IF_ERROR(Acquire(/*previous_has_ended=*/false, deadline));
  // As at any start, the master learns of the inherited batches before they are sent.
  const bool ended = CheckEarlier(held, deadline);
  absl::MutexLock lock(&mutex_);
  deferred_ = false;
  return ended;
}

absl::StatusOr<bool> SpoolSession::Check(const v1::SpoolFill& fill, Duration deadline,
                                         SequenceRange held) {
  if (id() == kNoSessionYet) return EndDeferral(held, deadline);
  absl::StatusOr<bool> own_ended = CheckOwn(fill, deadline);
  const bool earlier_ended = CheckEarlier(held, deadline);
  // No appender exists yet that could still be using a session that was just released.
  if (!std::exchange(started_, true)) has_several_ids_ = !identity_.sessions().earlier.empty();
  if (earlier_ended) return true;
  return own_ended;
}

void SpoolSession::Adopt() {
  const SpoolIdentity::Sessions& sessions = identity_.sessions();
  started_ = true;
  owned_ = resumed_ = sessions.client && sessions.location == owner_.location;
}

absl::StatusOr<bool> SpoolSession::CheckOwn(const v1::SpoolFill& fill, Duration deadline) {
  const ClientId before = id();
  {
    absl::MutexLock lock(&mutex_);
    if (disputed_ == before) owned_ = false;
  }
  if (!owned_) {
    absl::Status acquired = Acquire(/*previous_has_ended=*/false, deadline);
    if (!before && !acquired.ok()) return acquired;
    // Running without the spool would put new records ahead of the spooled ones, and a conflict
    // with another writer is detected batch by batch.
    LOG_IF(WARNING, !acquired.ok())
        << "the spool continues as client=" << before
        << " until it gets a session of its own: " << acquired.message();
    // A new session with an empty spool has nothing to report to the master.
    if (id() != before && fill.bytes() == 0 && fill.refused_bytes() == 0) return false;
  }
  if (!HasReason(ReportFill(fill, deadline), v1::SESSION_EXPIRED)) return false;
  LOG(ERROR) << "the spool's session client=" << id()
             << " was ended by an operator: records that were in flight may be appended twice";
  identity_.OnSessionLost();
  APPENDFS_RETURN_IF_ERROR(Acquire(/*previous_has_ended=*/true, deadline));
  return true;
}

absl::Status SpoolSession::ReportFill(const v1::SpoolFill& fill, Duration deadline) {
  v1::KeepAliveRequest request;
  request.set_program_version(ProgramVersion());
  request.set_host(ThisHostName());
  request.set_client_id(id().value());
  *request.mutable_spool() = fill;
  // In an outage the disk is busy with records, and the master would not see the count.
  const bool had_backlog = std::exchange(has_counted_backlog_, fill.bytes() != 0);
  if (!report_failed_ || (has_counted_backlog_ && !had_backlog)) identity_.CountReport();
  request.mutable_spool()->set_reports(identity_.ReportsOf(id()));
  const absl::StatusOr<v1::KeepAliveResponse> response = master_.Call(request, deadline);
  report_failed_ = !response.ok() && !HasReason(response.status(), v1::SESSION_EXPIRED);
  if (response.ok()) OnSessionTimeout(response->session_timeout_ms());
  NoteAnswer(response.status());
  return response.status();
}

void SpoolSession::NoteAnswer(const absl::Status& status) {
  if (IsTransient(status) || HasReason(status, v1::SESSION_EXPIRED)) return;
  absl::MutexLock lock(&mutex_);
  refusal_ = status;
}

void SpoolSession::OnSessionTimeout(uint32_t timeout_ms) {
  report_interval_ =
      std::min<Duration>(kMaxReportInterval, std::chrono::milliseconds(timeout_ms) / 3);
}

bool SpoolSession::HasDrainedEarlier(SequenceRange held) const {
  const std::vector<SpoolIdentity::Earlier>& earlier = identity_.sessions().earlier;
  return !earlier.empty() && SpoolIdentity::LastOf(earlier.front().through_generation) <
                                 std::min(held.oldest, first_own_);
}

absl::Status SpoolSession::Acquire(bool previous_has_ended, Duration deadline) {
  SpoolIdentity::Sessions sessions = identity_.sessions();
  const ClientId previous = previous_has_ended ? ClientId() : sessions.client;
  const bool may_resume =
      previous && !started_ && !owner_.location.empty() && owner_.location == sessions.location;
  v1::OpenSessionRequest request = NewOpenSessionRequest(cluster_uuid_, description_);
  request.set_spool(true);
  request.set_spool_owner(owner_.id);
  if (may_resume) {
    request.set_resume_client_id(previous.value());
    request.set_previous_owner(sessions.owner);
  }
  const absl::StatusOr<v1::OpenSessionResponse> answer = master_.Call(request, deadline);
  NoteAnswer(answer.ok() ? CheckSameRoot(*answer, root_) : answer.status());
  APPENDFS_RETURN_IF_ERROR(answer.status());
  const v1::OpenSessionResponse& response = *answer;
  const ClientId client(response.client_id());
  OnSessionTimeout(response.session_timeout_ms());
  if (absl::Status same = CheckSameRoot(response, root_); !same.ok()) {
    if (client != previous) CloseAtMaster(client, /*delivered=*/false);
    report_failed_ = true;
    return same;
  }
  const bool leaves = previous && client != previous && !PLANTED(kSpoolUnderNewName);
  if (leaves) {
    absl::MutexLock lock(&mutex_);
    const bool lost_to_another = may_resume && response.spool_owner() != 0;
    sessions.earlier.push_back({identity_.generation() - (started_ ? 0 : 1), previous,
                                lost_to_another || disputed_ == previous});
  }
  sessions.client = client;
  sessions.owner = response.spool_owner();
  sessions.location = sessions.owner == 0 ? "" : owner_.location;
  // Persist the session before anything is sent under it.
  if (absl::Status saved = identity_.SetSessions(std::move(sessions), leaves && started_);
      !saved.ok()) {
    if (client != previous) CloseAtMaster(client, /*delivered=*/false);
    return saved;
  }
  LOG_IF(INFO, leaves) << "the spool appends as client=" << client << " now: client=" << previous
                       << " may be in use by a copy of its directory";
  owned_ = true;
  resumed_ = client == previous;
  Publish();
  return absl::OkStatus();
}

bool SpoolSession::CheckEarlier(SequenceRange held, Duration deadline) {
  SpoolIdentity::Sessions sessions = identity_.sessions();
  bool changed = false, ended = false;
  for (SpoolIdentity::Earlier& earlier : std::exchange(sessions.earlier, {})) {
    const Sequence last = SpoolIdentity::LastOf(earlier.through_generation);
    // Batches that this process numbered may be in memory, where `held` does not see them.
    const bool inherited = last < first_own_;
    const bool drained = held.oldest > last && (inherited || !sessions.client);
    absl::StatusOr<v1::SpoolState> state = v1::SpoolState();
    if (earlier.client != sessions.client) {
      const bool shared = inherited && !earlier.disputed && !drained;
      state = Report(earlier.client, shared ? std::min(held.newest, last) : Sequence(), drained,
                     deadline);
    }
    const bool closed = state.ok() && state->closed();
    const bool gone = HasReason(state.status(), v1::SESSION_EXPIRED);
    if (drained && (state.ok() || gone)) {
      changed = true;
      continue;
    }
    if (gone && sessions.client) {
      LOG(ERROR) << "the spool's earlier session client=" << earlier.client
                 << " has ended: its batches are sent again and may be appended twice";
      identity_.OnSessionLost();
      earlier.client = sessions.client;
      earlier.disputed = false;
      changed = ended = true;
    } else if (closed && std::ranges::count(delivered_, earlier.client) == 0) {
      delivered_.push_back(earlier.client);
    }
    sessions.earlier.push_back(earlier);
  }
  // If the disk fails, the next Check finds the same and tries again.
  if (changed && !identity_.SetSessions(std::move(sessions)).ok()) ended = false;
  Publish();
  return ended;
}

absl::StatusOr<v1::SpoolState> SpoolSession::Report(ClientId client, Sequence through,
                                                    bool delivered, Duration deadline) {
  v1::KeepAliveRequest request;
  request.set_client_id(client.value());
  request.set_host(ThisHostName());
  request.mutable_inherited()->set_through_sequence(through.value());
  request.mutable_inherited()->set_delivered(delivered);
  // Only Check and Close report a delivery, and no other thread may use `identity_`.
  if (delivered) request.mutable_inherited()->set_reports(identity_.ReportsOf(client));
  request.mutable_inherited()->set_counts_backlogs(true);
  APPENDFS_ASSIGN_OR_RETURN(const v1::KeepAliveResponse response, master_.Call(request, deadline));
  return response.spool_state();
}

void SpoolSession::Publish() {
  absl::MutexLock lock(&mutex_);
  // After Close the appenders still need an id for their requests.
  if (identity_.client()) id_ = identity_.client();
  routes_.clear();
  for (const SpoolIdentity::Earlier& earlier : identity_.sessions().earlier) {
    const bool delivered = std::ranges::count(delivered_, earlier.client) > 0;
    routes_.push_back({SpoolIdentity::LastOf(earlier.through_generation),
                       delivered ? ClientId() : earlier.client, earlier.disputed});
    has_several_ids_ = true;
  }
}

SpoolSession::Route SpoolSession::RouteOf(Sequence sequence) const {
  absl::MutexLock lock(&mutex_);
  if (deferred_) return {sequence, kNoSessionYet};
  for (const Route& route : routes_)
    if (sequence && sequence <= route.through) return route;
  return {sequence, id_, id_ == disputed_};
}

ClientId SpoolSession::SenderOf(Sequence sequence) const { return RouteOf(sequence).client; }

absl::StatusOr<bool> SpoolSession::IsDelivered(Sequence sequence, Duration deadline) {
  const Route route = RouteOf(sequence);
  if (route.disputed) return false;
  // A spool never abandons a batch, and sends each file's batches in order.
  if (sequence < first_own_ || !route.client) return true;
  // This process did not send the later batches. A copy of the directory did, or a memory clone.
  const absl::StatusOr<v1::SpoolState> state = Report(route.client, Sequence(), false, deadline);
  if (HasReason(state.status(), v1::SESSION_EXPIRED)) return false;
  if (!state.ok()) return state.status();
  return sequence.value() <= state->copied_through();
}

absl::StatusOr<Sequence> SpoolSession::ClaimPath(uint64_t path_id, Sequence through,
                                                 Duration deadline) {
  const ClientId client = id();
  if (client == kNoSessionYet)
    return MakeError(v1::SESSION_EXPIRED, "the spool has no session yet");
  v1::KeepAliveRequest request;
  request.set_client_id(client.value());
  request.mutable_path_claim()->set_path_id(path_id);
  request.mutable_path_claim()->set_through_batch(through.value());
  APPENDFS_ASSIGN_OR_RETURN(const v1::KeepAliveResponse response, master_.Call(request, deadline));
  return Sequence(response.path_claim().taken_through());
}

bool SpoolSession::ReportDrop(const v1::DroppedBacklog& dropped, Duration deadline) {
  if (id() == kNoSessionYet) return false;
  v1::KeepAliveRequest request;
  request.set_program_version(ProgramVersion());
  request.set_client_id(id().value());
  request.set_host(ThisHostName());
  *request.mutable_dropped() = dropped;
  return master_.Call(request, deadline).ok();
}

void SpoolSession::OnConflict(Sequence sequence) {
  const ClientId client = SenderOf(sequence);
  absl::MutexLock lock(&mutex_);
  if (client == id_) disputed_ = client;
}

void SpoolSession::Close(bool journal_used) {
  const ClientId last = id();
  if (last == kNoSessionYet) return;
  SpoolIdentity::Sessions sessions{.earlier = identity_.sessions().earlier};
  const bool is_ours = owned_ && !RouteOf(Sequence()).disputed;
  if (last && !is_ours) sessions.earlier.push_back({identity_.generation(), last, true});
  if (!last || !identity_.SetSessions(std::move(sessions)).ok()) return;
  if (is_ours && !CloseAtMaster(last, journal_used || resumed_)) {
    // The master will report this host as silent, until the next mount tells it that nothing is
    // missing.
    SpoolIdentity::Sessions unclosed = identity_.sessions();
    unclosed.earlier.push_back({identity_.generation(), last});
    identity_.SetSessions(std::move(unclosed)).IgnoreError();
    return;
  }
  CheckEarlier(SequenceRange::Empty(), clock_.Monotonic() + close_timeout_.load());
}

void SpoolSession::Leave(const v1::SpoolFill& fill) {
  if (owned_) ReportFill(fill, clock_.Monotonic() + close_timeout_.load()).IgnoreError();
}

bool SpoolSession::CloseAtMaster(ClientId client, bool delivered) {
  v1::CloseSessionRequest request;
  request.set_client_id(client.value());
  request.set_delivered(delivered);
  return master_.Call(request, clock_.Monotonic() + close_timeout_.load()).ok();
}

}  // namespace appendfs
