#include "chunkserver/engine/heartbeat.h"

#include <glog/logging.h>
#include <pthread.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_join.h"
#include "chunkserver/engine/disk_info.h"
#include "common/protocol.h"
#include "common/str_cat.h"
#include "common/util/message_budget.h"
#include "common/version.h"

namespace appendfs {
namespace {

constexpr size_t kReportPage = 1000;
constexpr size_t kEventsPerBeat = 1000;
constexpr size_t kAppendRowsPerBeat = 32;  // of each kind; `admin top` lists ten logs
constexpr int kFailuresToRegisterAgain = 3;
constexpr Duration kRetryInterval = std::chrono::milliseconds(200);
// The retry interval for a master of another cluster. That master may have been started without its
// disk, in which case the correct one will come back.
constexpr Duration kWrongClusterRetryInterval = std::chrono::seconds(2);
constexpr Duration kFailureLogInterval = std::chrono::seconds(10);
// How long a master with an older incarnation must keep registering this server before it is
// accepted. Much longer than a deposed leader's lease can remain valid.
constexpr Duration kDeposedLeaderTimeout = std::chrono::seconds(2);

v1::ServerEvent ToProto(const ChunkEvent& event) {
  v1::ServerEvent to;
  switch (event.kind) {
    case ChunkEvent::Kind::kReplicaLagging: to.set_kind(v1::ServerEvent::REPLICA_LAGGING); break;
    case ChunkEvent::Kind::kChunkFull: to.set_kind(v1::ServerEvent::CHUNK_IS_FULL); break;
    case ChunkEvent::Kind::kReplicaBad: to.set_kind(v1::ServerEvent::REPLICA_BAD); break;
    case ChunkEvent::Kind::kReplicaGone: to.set_kind(v1::ServerEvent::REPLICA_GONE); break;
    case ChunkEvent::Kind::kChunkIdle: to.set_kind(v1::ServerEvent::CHUNK_IS_IDLE); break;
    case ChunkEvent::Kind::kReplicaMustMove: to.set_kind(v1::ServerEvent::REPLICA_MUST_MOVE); break;
  }
  to.set_handle(event.handle.value());
  to.set_epoch(event.epoch.value());
  to.set_about_server(event.about.value());
  return to;
}

v1::AppendReport ToAppendReport(AppendTally tally) {
  tally.Shrink(kAppendRowsPerBeat);
  v1::AppendReport report;
  for (const AppendTally::Row& from : tally.Rows()) {
    v1::AppendReport::Row& row = *report.add_rows();
    row.set_inode(from.file);
    row.set_client_id(from.writer);
    row.set_bytes(from.bytes);
  }
  return report;
}

bool IsFatal(const absl::Status& status) {
  return HasReason(status, v1::WRONG_SERVER) || HasReason(status, v1::VERSION_MISMATCH);
}

}  // namespace

Heartbeat::Heartbeat(Engine& engine, ChunkStore& store, Membership& membership, EventQueue& events,
                     RegistryClient& master, const Clock& clock, std::string address,
                     absl::AnyInvocable<void(absl::Status) &&> on_fatal)
    : engine_(engine),
      store_(store),
      membership_(membership),
      events_(events),
      master_(master),
      clock_(clock),
      address_(std::move(address)),
      on_fatal_(std::move(on_fatal)) {}

Heartbeat::~Heartbeat() { Stop(); }

void Heartbeat::SetCompressionCallbacks(Candidates candidates, Advise advise) {
  candidates_ = std::move(candidates);
  advise_ = std::move(advise);
}

void Heartbeat::Start() {
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "heartbeat");
    Run();
  });
}

void Heartbeat::Stop() {
  events_.Close();
  master_.Cancel();
  if (thread_.joinable()) thread_.join();
}

void Heartbeat::RegisterAgain() {
  must_register_ = true;
  events_.Wake();
}

absl::Status Heartbeat::NextStep() {
  if (must_register_.exchange(false)) registered_ = false;
  if (registered_ && !membership_.HasNewMaster() && !membership_.HasNewRegistration())
    return HeartbeatOrReport();
  absl::Status status = Register();
  if (status.ok() || identity_ == nullptr || !identity_->Rejoin(status)) return status;
  return Register();
}

void Heartbeat::Run() {
  while (!events_.closed() && !fatal_) {
    const bool joins = identity_ != nullptr && identity_->must_join();
    absl::Status status = joins ? identity_->JoinWithInvitation() : NextStep();
    if (events_.closed()) return;
    if (status.ok()) {
      failures_ = 0;
      last_failure_log_ = Duration::min();
      continue;
    }
    if (IsFatal(status) || (joins && !IsTransient(status))) {
      fatal_ = true;
      return std::move(on_fatal_)(status);
    }
    // Register again immediately after a lost connection, but only after several timeouts.
    // NOT_LEADER does not count, because it says nothing about the registration with the leader.
    const bool is_stale = HasReason(status, v1::STALE_COMMAND);
    if (is_stale || HasReason(status, v1::UNREACHABLE) ||
        (!HasReason(status, v1::NOT_LEADER) && ++failures_ >= kFailuresToRegisterAgain))
      registered_ = false;
    if (!joins && !is_stale && master_.TryNextMaster()) continue;
    LogFailure(status);
    events_.Pause(HasReason(status, v1::WRONG_CLUSTER) ? kWrongClusterRetryInterval
                                                       : kRetryInterval);
  }
}

void Heartbeat::LogFailure(const absl::Status& why) {
  Duration now = clock_.Monotonic();
  if (last_failure_log_ != Duration::min() && now - last_failure_log_ < kFailureLogInterval) return;
  last_failure_log_ = now;
  const bool is_refused = HasReason(why, v1::WRONG_CLUSTER) || HasReason(why, v1::ACCESS_DENIED) ||
                          HasReason(why, v1::STALE_COMMAND);
  LOG(WARNING) << (is_refused ? "the master refuses this server" : "the master is not responding")
               << ", retrying: " << why.message();
}

absl::Status Heartbeat::Register() {
  const Membership::Self self = membership_.self();
  const ChunkStore::Usage usage = store_.usage();
  v1::RegisterRequest request;
  *request.mutable_version() = OurProtocol();
  request.set_program_version(ProgramVersion());
  request.set_cluster_uuid(self.cluster_uuid);
  request.set_server_id(self.server.value());
  request.set_address(address_);
  request.set_domain(domain_);
  request.set_start_id(membership_.start_id());
  request.set_generation(membership_.generation());
  request.set_highest_handle(usage.highest_handle);
  *request.mutable_position() = membership_.position();
  request.set_capacity_bytes(usage.total_bytes);
  request.set_available_bytes(engine_.store_failed() ? 0 : usage.available_bytes);
  for (const DiskState& disk : store_.disks()) {
    if (disk.id == 0) continue;
    v1::DiskPosition& position = *request.add_disks();
    position.set_disk_id(disk.id);
    position.set_position(disk.position);
  }
  engine_.TakeTally();  // the appends of a whole outage would look like a storm in one report
  const Duration sent = clock_.Monotonic();
  APPENDFS_ASSIGN_OR_RETURN(v1::RegisterResponse response, master_.Register(request));
  APPENDFS_RETURN_IF_ERROR(CheckProtocol(response.version(), "the master"));
  if (response.cluster_uuid().empty() || response.server_id() == 0)
    return MakeError(v1::INVALID,
                     "the master's response to Register has no cluster id or server id");
  if (!self.cluster_uuid.empty() && self.cluster_uuid != response.cluster_uuid())
    return MakeError(
        v1::WRONG_CLUSTER,
        StrCat("the data directory belongs to cluster ", self.cluster_uuid, ", the master to ",
               response.cluster_uuid(), "; use the right master, or an empty directory"));
  engine_.cluster_clock().OnResponse(response.time(), sent);
  for (const v1::DiskPosition& skip : response.skip_to()) {
    LOG(ERROR) << "disk=" << skip.disk_id() << " has lost writes that it had reported as durable";
    store_.SkipTo(skip.disk_id(), skip.position());
  }
  const ServerId server(response.server_id());
  UpdateSecurityState(response);
  const absl::Status persisted =
      store_.SetIdentity({response.cluster_uuid(), server, response.generation(),
                          identity_ != nullptr && identity_->is_closed()});
  if (self.cluster_uuid.empty()) APPENDFS_RETURN_IF_ERROR(persisted);
  LOG_IF(WARNING, !persisted.ok())
      << "cannot save the masters' generation: " << persisted.message();
  APPENDFS_RETURN_IF_ERROR(Accept({response.cluster_uuid(), server, response.incarnation(),
                                   response.registration(), response.generation()}));
  membership_.UpdatePosition(response.position());
  engine_.SetSelf(server);
  if (response.heartbeat_interval_ms() > 0)
    interval_ = std::chrono::milliseconds(response.heartbeat_interval_ms());
  // From here on, older masters cannot order deletions, so the set of pending deletions is
  // complete.
  report_ = {membership_.deleting(), ChunkHandle()};
  losses_reported_ = engine_.losses();  // read the count before the replicas are listed
  // A new leader has no cluster time until the first heartbeats, so the first is due at once.
  last_beat_ = clock_.Monotonic() - interval_;
  registered_ = true;
  LOG(INFO) << "registered as server " << server << " at " << address_ << " in cluster "
            << response.cluster_uuid() << ", registration " << response.registration();
  return absl::OkStatus();
}

// A master only registers a server while it holds the lease. If it keeps doing so, the higher
// incarnation was that of a master on an old copy of the metadata, which has been stopped since.
absl::Status Heartbeat::Accept(const Membership::Self& self) {
  absl::Status accepted = membership_.Registered(self);
  const uint64_t before = std::exchange(older_leader_, accepted.ok() ? 0 : self.incarnation);
  if (accepted.ok()) return accepted;
  const Duration now = clock_.Monotonic();
  if (before != self.incarnation) older_leader_since_ = now;
  if (now - older_leader_since_ < kDeposedLeaderTimeout) return accepted;
  membership_.ForgetNewestMaster(self.generation);
  return membership_.Registered(self);
}

absl::Status Heartbeat::HeartbeatOrReport() {
  const std::vector<ChunkEvent> events =
      events_.Wait(report_ ? Duration::zero() : interval_, kEventsPerBeat);
  if (events_.closed() || membership_.HasNewMaster()) return absl::OkStatus();
  if (!report_ || !events.empty() || clock_.Monotonic() - last_beat_ >= interval_)
    APPENDFS_RETURN_IF_ERROR(SendHeartbeat(events));
  return registered_ && report_ ? ReportPage() : absl::OkStatus();
}

absl::Status Heartbeat::ReportPage() {
  const Membership::Self self = membership_.self();
  const std::vector<ReplicaSummary> page = engine_.List(report_->after, kReportPage);
  v1::ReportChunksRequest request;
  request.set_server_id(self.server.value());
  request.set_registration(self.registration);
  for (const ReplicaSummary& summary : page) {
    const ReplicaState& state = summary.state;
    const ChunkHandle handle = state.identity.handle;
    if (report_->deleting.contains(handle.value())) continue;
    v1::ReplicaReport& report = *request.add_replicas();
    report.set_handle(handle.value());
    report.set_damaged(state.damaged);
    if (state.damaged) continue;
    report.set_epoch(state.epoch.value());
    report.set_sealed(state.sealed);
    report.set_length(state.durable_length);
    report.set_primary(summary.primary);
    report.set_degraded(summary.degraded);
    if (!state.sealed) continue;
    absl::StatusOr<uint32_t> crc = store_.PrefixCrc32c(handle, state.durable_length);
    if (crc.ok())
      report.set_crc32c(*crc);
    else if (!HasReason(crc.status(), v1::UNKNOWN_CHUNK))
      report.set_damaged(true);
  }
  request.set_last(page.size() < kReportPage);
  APPENDFS_RETURN_IF_ERROR(master_.ReportChunks(request));
  if (request.last())
    report_.reset();
  else
    report_->after = page.back().state.identity.handle;
  return absl::OkStatus();
}

void Heartbeat::AddEnd(const ChunkEvent& event, v1::ServerEvent& message) const {
  v1::ChunkEnd end;
  end.set_length(event.end->length);
  end.set_mtime_ns(event.end->mtime_ns);
  *end.mutable_memory() = event.end->dedup_table;
  if (!event.end->holders.empty()) {
    const absl::StatusOr<uint32_t> crc = store_.PrefixCrc32c(event.handle, end.length());
    const absl::StatusOr<ReplicaState> state = store_.State(event.handle);
    // Without the final state, the master queries all replicas.
    if (!crc.ok() || !state.ok()) return;
    end.set_crc32c(*crc);
    end.set_delay_seconds(state->delay_seconds);
  }
  for (ServerId holder : event.end->holders) end.add_holders(holder.value());
  *message.mutable_end() = std::move(end);
}

template <class Answer>
void Heartbeat::UpdateSecurityState(const Answer& answer) {
  if (identity_ == nullptr) return;
  if (answer.has_security()) identity_->OnState(answer.security());
  if (answer.has_grant_keys()) identity_->OnGrantKeys(answer.grant_keys());
  identity_->OnMasters(absl::StrJoin(answer.masters(), ","));
}

// Records in the data directories whether the cluster is closed. Versions without authentication
// must refuse to open such directories, because they would admit any client.
void Heartbeat::PersistClosedFlag() {
  StoreIdentity stored = store_.identity();
  if (stored.is_closed == identity_->is_closed()) return;
  stored.is_closed = identity_->is_closed();
  const absl::Status status = store_.SetIdentity(stored);
  LOG_IF(WARNING, !status.ok()) << "not every data directory is marked as "
                                << (stored.is_closed ? "closed: " : "open: ") << status.message();
}

absl::Status Heartbeat::SendHeartbeat(const std::vector<ChunkEvent>& events) {
  const Membership::Self self = membership_.self();
  const ChunkStore::Usage usage = store_.usage();
  v1::HeartbeatRequest request;
  request.set_server_id(self.server.value());
  request.set_registration(self.registration);
  request.set_capacity_bytes(usage.total_bytes);
  request.set_available_bytes(engine_.store_failed() ? 0 : usage.available_bytes);
  request.set_chunks(usage.chunks);
  *request.mutable_position() = membership_.position();
  MessageBudget budget;
  for (const ChunkEvent& event : events) {
    v1::ServerEvent message = ToProto(event);
    if (event.end != nullptr) AddEnd(event, message);
    // Events that do not fit follow immediately in the next heartbeat.
    if (!budget.TryReserve(message.ByteSizeLong())) break;
    *request.add_events() = std::move(message);
  }
  for (const DiskState& disk : store_.disks()) *request.add_disks() = ToProto(disk);
  if (measure_) *request.mutable_pressure() = measure_();
  *request.mutable_appends() = ToAppendReport(engine_.TakeTally());
  settings_.FillHeartbeat(request);
  if (identity_ != nullptr) {
    request.set_security_number(identity_->persisted_state_number());
    request.set_grant_key(identity_->persisted_grant_key());
    request.set_next_key(identity_->next_key());
    request.set_identity_error(identity_->reload_error());
  }
  const std::vector<ChunkHandle> candidates =
      candidates_ ? candidates_() : std::vector<ChunkHandle>();
  for (ChunkHandle handle : candidates) request.add_at_rest(handle.value());
  if (probes_) probes_->TakeResults(request);
  if (const std::optional<Duration> offset = engine_.cluster_clock().offset())
    request.set_clock_offset_ns(offset->count());
  const Duration sent = clock_.Monotonic();
  APPENDFS_ASSIGN_OR_RETURN(v1::HeartbeatResponse response, master_.Heartbeat(request));
  engine_.cluster_clock().OnResponse(response.time(), sent);
  last_beat_ = clock_.Monotonic();
  UpdateSecurityState(response);
  if (identity_ != nullptr) {
    if (!response.join().empty()) identity_->OnInvitation(response.join());
    PersistClosedFlag();
  }
  if (response.register_again()) {
    registered_ = false;
  } else {
    events_.Acknowledge(static_cast<size_t>(request.events_size()));
    settings_.OnHeartbeat(response);
    if (probes_) probes_->Start(response);
    if (on_archive_) on_archive_(response.archives_data());
    membership_.UpdatePosition(response.position());
    const auto& drained = response.drained_disks();
    store_.DrainDisks({drained.data(), static_cast<size_t>(drained.size())});
    engine_.SetClusterNearlyFull(response.nearly_full());
    const auto& ending = response.ending_chunks();
    engine_.EndSoon({ending.data(), static_cast<size_t>(ending.size())});
    if (const auto& levels = response.compress(); !candidates.empty())
      advise_(std::span(candidates).first(std::min<size_t>(candidates.size(), levels.size())),
              std::span(levels.data(), std::min<size_t>(candidates.size(), levels.size())));
    // After a disk is lost, a full report describes the remaining replicas more reliably than
    // events do.
    if (engine_.losses() != losses_reported_) registered_ = false;
  }
  return absl::OkStatus();
}

}  // namespace appendfs
