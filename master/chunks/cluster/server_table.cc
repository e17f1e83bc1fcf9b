#include "master/chunks/cluster/server_table.h"

#include <algorithm>
#include <limits>
#include <tuple>

#include "common/str_cat.h"
#include "common/util/address.h"
#include "common/util/address_list.h"
#include "master/base/peer_version.h"

namespace appendfs {
namespace {

// Ticks are far more frequent than this, so a longer gap means that this process was paused.
constexpr Duration kMaxTickGap = std::chrono::milliseconds(500);

constexpr Duration kSameLagWindow = std::chrono::seconds(1);
constexpr Duration kLagResetAfter = std::chrono::seconds(30);
constexpr Duration kRecentStart = std::chrono::seconds(10);
constexpr Duration kSteadyAfter = std::chrono::seconds(2);

// The interval between reachability probes, after a success and after a failure.
constexpr Duration kProbeInterval = std::chrono::seconds(5);
constexpr Duration kProbeRetryInterval = std::chrono::seconds(1);
// A server counts as unreachable only if its heartbeats continue for this long after the first
// failed probe. Otherwise it may just be shutting down, or have been replaced at its address.
constexpr Duration kUnreachableAfter = std::chrono::seconds(2);

// How long a starting server is expected back after its last progress report. The chunks that wait
// for it are rechecked at the same interval.
constexpr Duration kStartReportTimeout = std::chrono::minutes(1);
// A starting server is no longer expected if it reads no new chunks for this long. Until then it
// may be replaying its journal; or it may be in a crash loop.
constexpr Duration kStartStallTimeout = std::chrono::minutes(5);

// How long an old process may take to exit after its successor has started.
constexpr Duration kRestartOverlap = std::chrono::seconds(1);
constexpr size_t kMaxEarlierStarts = 8;

// Above these rates a primary is busy, and gets no more than its share of new chunks. A primary
// sends small batches twice, so the byte rate is a seventh of a gigabit link. The batch rate is
// three times what 16 writers with fsync send.
constexpr uint64_t kBusyBytesPerSecond = 8 << 20;
constexpr double kBusyBatchesPerSecond = 30'000;

PlacementCandidate CandidateOf(const ServerState& server, Duration now) {
  return {.server = server.id,
          .capacity_bytes = server.capacity_bytes,
          .available_bytes = server.available_bytes,
          .open_chunks = server.open_chunks,
          .primaries = server.primaries,
          // A server that is about to go down is treated like a suspect.
          .suspect = now < server.suspect_until ||
                     (server.InMaintenance(now) && !server.has_returned) || server.draining ||
                     !server.reachability.error.empty() || server.links.is_isolated(),
          .domain = server.domain_ids,
          .busy = server.pressure && (server.pressure->append_byte_rate() >= kBusyBytesPerSecond ||
                                      server.pressure->append_rate() >= kBusyBatchesPerSecond),
          .slow = server.IsPoorPrimary()};
}

}  // namespace

std::string Describe(const ServerState& server) {
  return StrCat("chunkserver ", server.id, " (", server.address, ")");
}

std::optional<Duration> ServerState::ExpectedUntil(Duration now) const {
  std::optional<Duration> until;
  if (starting)
    until = std::min(starting->reported_at + kStartReportTimeout,
                     starting->last_progress + kStartStallTimeout);
  if (maintenance) until = std::max(until.value_or(*maintenance), *maintenance);
  return until && now < *until ? until : std::nullopt;
}

ServerState& ServerTable::Ensure(ServerId id) { return servers_[SlotOf(id)]; }

ServerSlot ServerTable::SlotOf(ServerId id) {
  auto [it, is_new] = slots_.try_emplace(id, static_cast<ServerSlot>(servers_.size()));
  if (is_new) {
    ServerState& server = servers_.emplace_back();
    server.id = id;
    server.slot = it->second;
    server.last_contact = started_;
  }
  return it->second;
}

void ServerTable::Load(ServerId id, const v1::ServerRecord& record,
                       std::optional<Duration> maintenance) {
  ServerState& server = Ensure(id);
  if (!server.known && server.registration == 0) unregistered_.push_back(server.slot);
  server.known = true;
  server.draining = record.draining();
  SetDrainedDisks(id, record.drained_disks());
  server.maintenance = maintenance;
  server.disk_positions = record.disks();
  server.disks_start_id = record.disks_start_id();
  server.last_loss = record.last_loss();
  server.address = record.address();
  SetDomain(server, record.domain());
}

void ServerTable::Remove(ServerId id) {
  ServerState& server = Ensure(id);
  ServerState removed;
  removed.id = id;
  removed.slot = server.slot;
  removed.open_chunks = server.open_chunks;
  removed.primaries = server.primaries;
  server = std::move(removed);
  std::erase(unregistered_, server.slot);
  best_spread_.reset();
}

void ServerTable::SetDomain(ServerState& server, const std::string& domain) {
  server.domain = domain;
  server.domain_ids = domains_.Of(domain, server.id);
  best_spread_.reset();
}

ServerTable::Registration ServerTable::Register(ServerId id, const v1::RegisterRequest& request,
                                                Duration now) {
  ServerState& server = Ensure(id);
  Registration result;
  result.restarted = server.registration != 0 && server.start_id != request.start_id();
  if (server.start_id != request.start_id()) server.started = now;
  if (server.start_id != 0 && server.start_id != request.start_id()) {
    std::erase(server.earlier_starts, request.start_id());
    server.earlier_starts.push_back(server.start_id);
    if (server.earlier_starts.size() > kMaxEarlierStarts)
      server.earlier_starts.erase(server.earlier_starts.begin());
  }
  server.reachability = {};
  server.starting.reset();
  server.known = true;
  server.address = request.address();
  SetDomain(server, request.domain());
  server.version = PeerVersion(request.program_version());
  server.start_id = request.start_id();
  server.protocol = request.version().current();
  if (server.registration == 0) std::erase(unregistered_, server.slot);
  server.registration += 1;
  result.marks_reused = server.mark == std::numeric_limits<uint8_t>::max();
  server.mark = result.marks_reused ? uint8_t{1} : static_cast<uint8_t>(server.mark + 1);
  server.alive = true;
  server.reported = server.report_checked = false;
  server.has_returned = true;
  server.declared_dead = false;
  server.last_contact = server.steady_since = now;
  server.suspect_until = {};
  server.last_failed_create = Duration::min();
  server.capacity_bytes = request.capacity_bytes();
  server.available_bytes = request.available_bytes();
  server.has_current_disks = false;
  result.number = server.registration;
  return result;
}

bool ServerTable::MayBeDuplicate(const v1::RegisterRequest& request) const {
  const ServerState* server = Find(ServerId(request.server_id()));
  if (!server || !server->known || server->start_id == request.start_id()) return false;
  // If the server has not registered with this master yet, its address comes from the tables.
  if (server->address != request.address()) return server->alive || server->registration == 0;
  return server->alive && std::ranges::count(server->earlier_starts, request.start_id()) > 0;
}

ServerTable::Verdict ServerTable::OnDuplicate(const v1::RegisterRequest& request, Duration now) {
  std::optional<ServerState::DuplicateServer>& duplicate =
      Ensure(ServerId(request.server_id())).duplicate;
  const bool refused_before =
      duplicate && duplicate->refused && duplicate->address == request.address();
  if (!duplicate || duplicate->start_id != request.start_id())
    duplicate = {request.start_id(), request.address(), now,
                 refused_before ? duplicate->refused : std::nullopt};
  if (now - duplicate->since < kRestartOverlap) return Verdict::kWait;
  duplicate->refused = now;
  return refused_before ? Verdict::kRefuseAgain : Verdict::kRefuse;
}

std::vector<ServerId> ServerTable::TakeDueProbes(Duration now) {
  std::vector<ServerId> due;
  for (ServerState& server : servers_) {
    if (!server.alive || server.reachability.probe_in_flight || now < server.reachability.next)
      continue;
    server.reachability.probe_in_flight = true;
    due.push_back(server.id);
  }
  return due;
}

bool ServerTable::OnProbeResult(ServerId id, uint64_t registration, const absl::Status& answer,
                                Duration now) {
  if (!IsCurrent(id, registration)) return false;
  ServerState& server = Ensure(id);
  ServerState::Reachability& reachability = server.reachability;
  const bool reached_before = reachability.error.empty();
  reachability.probe_in_flight = false;
  const bool is_address_taken = HasReason(answer, v1::WRONG_SERVER);
  // Any other response, even an error, proves that the server is reachable.
  if (!is_address_taken && !HasReason(answer, v1::UNREACHABLE) &&
      !HasReason(answer, v1::TIMED_OUT)) {
    reachability = {.next = now + kProbeInterval};
    return !reached_before;
  }
  reachability.next = now + kProbeRetryInterval;
  if (!reachability.failing_since) reachability.failing_since = now;
  if (server.last_contact - *reachability.failing_since >= kUnreachableAfter) {
    reachability.error = std::string(answer.message());
    reachability.is_address_taken = is_address_taken;
  }
  return reached_before && !reachability.error.empty();
}

bool ServerTable::Heartbeat(const v1::HeartbeatRequest& request, Duration now) {
  ServerId id(request.server_id());
  if (!IsCurrent(id, request.registration())) return false;
  ServerState& server = Ensure(id);
  if (!HasRecentHeartbeat(id, now)) server.steady_since = now;
  server.last_contact = now;
  server.capacity_bytes = request.capacity_bytes();
  server.available_bytes = request.available_bytes();
  server.has_current_disks = true;
  server.chunks = request.chunks();
  server.disks.assign(request.disks().begin(), request.disks().end());
  if (request.has_pressure()) server.pressure = request.pressure();
  return true;
}

void ServerTable::SetStarting(ServerId id, const v1::StartProgress& progress, Duration now) {
  const ServerState* server = Find(id);
  if (server == nullptr || !server->known) return;
  ServerState::Starting starting{progress.chunks_read(), progress.chunks(), now,
                                 progress.chunks_read(), now};
  if (const auto& before = server->starting; before && before->max_read >= starting.max_read) {
    starting.max_read = before->max_read;
    starting.last_progress = before->last_progress;
  }
  Ensure(id).starting = starting;
}

bool ServerTable::IsCurrent(ServerId id, uint64_t registration) const {
  const ServerState* server = Find(id);
  return server && server->alive && registration != 0 && server->registration == registration;
}

void ServerTable::SetReported(ServerId id) { Ensure(id).reported = true; }

void ServerTable::Suspect(ServerId id, Duration now, bool create_failed) {
  if (!Find(id)) return;
  ServerState& server = Ensure(id);
  server.suspect_until = now + options_.suspect_for;
  if (create_failed) server.last_failed_create = now;
}

void ServerTable::SetSlow(ServerId id, const std::string& why, bool is_disk) {
  Ensure(id).slow = why;
  Ensure(id).has_slow_disk = is_disk;
}

bool ServerTable::RaiseDiskPosition(ServerId id, uint64_t disk_id, uint64_t position) {
  ServerState& server = Ensure(id);
  if (!RaisePosition(server.disk_positions, disk_id, position)) return false;
  server.disks_start_id = server.start_id;
  return true;
}

void ServerTable::SetLostWrites(ServerId id, uint64_t start_id, uint64_t loss) {
  Ensure(id).disks_start_id = start_id;
  Ensure(id).last_loss = loss;
}

void ServerTable::SetDraining(ServerId id, bool draining) {
  Ensure(id).draining = draining;
  Ensure(id).drain_reported = false;
  best_spread_.reset();
}

void ServerTable::SetDrainReported(ServerId id) { Ensure(id).drain_reported = true; }

void ServerTable::SetDrainedDisks(ServerId id, const v1::DiskIds& disks) {
  Ensure(id).drained_disks.assign(disks.ids().begin(), disks.ids().end());
}

void ServerTable::SetMaintenance(ServerId id, std::optional<Duration> until) {
  Ensure(id).maintenance = until;
  Ensure(id).has_returned = false;
}

bool ServerTable::RecordLag(ServerId id, Duration now) {
  if (!Find(id)) return false;
  ServerState& server = Ensure(id);
  // Each of the server's chunks reports the same lag, so reports close together count once.
  if (!server.lagged || now - *server.lagged >= kLagResetAfter)
    server.lag_count = 1;
  else if (now - *server.lagged >= kSameLagWindow)
    server.lag_count += 1;
  server.lagged = now;
  return server.lag_count > 1;
}

ServerId ServerTable::ChoosePrimary(std::span<const ServerId> members, Duration now,
                                    ClientId writer) const {
  const auto penalty = [&](ServerId id) {
    const ServerState* server = Find(id);
    const bool fresh = server && server->started && now - *server->started < kRecentStart;
    const bool down = !server || !server->alive;
    const auto unreachable_members = std::ranges::count_if(
        members, [&](ServerId other) { return !down && server->links.IsCutFrom(other); });
    return std::tuple(down, unreachable_members, down || server->IsPoorPrimary(),
                      down || now < server->suspect_until, fresh);
  };
  const auto min_penalty = penalty(*std::ranges::min_element(members, {}, penalty));
  std::vector<PlacementCandidate> fit;
  for (ServerId id : members) {
    if (penalty(id) != min_penalty) continue;
    const ServerState* server = Find(id);
    fit.push_back(server ? CandidateOf(*server, now) : PlacementCandidate{.server = id});
  }
  std::ranges::sort(fit, {}, &PlacementCandidate::server);
  return appendfs::ChoosePrimary(fit, {.writer = writer});
}

std::vector<ServerId> ServerTable::Tick(Duration now) {
  Duration gap = now - last_tick_;
  last_tick_ = now;
  std::vector<ServerId> timed_out;
  for (ServerState& server : servers_) {
    if (gap > kMaxTickGap) server.last_contact = std::min(now, server.last_contact + gap);
    Duration limit = server.registration == 0 ? options_.unseen_after : options_.dead_after;
    if (!server.known || server.declared_dead || now - server.last_contact < limit) continue;
    server.alive = server.reported = server.report_checked = false;
    best_spread_.reset();
    server.declared_dead = true;
    timed_out.push_back(server.id);
  }
  return timed_out;
}

void ServerTable::AddOpenReplica(ServerId id, bool primary, int difference) {
  ServerState& server = Ensure(id);
  server.open_chunks += static_cast<uint32_t>(difference);
  if (primary) server.primaries += static_cast<uint32_t>(difference);
}

const ServerState* ServerTable::Find(ServerId id) const {
  auto it = slots_.find(id);
  return it == slots_.end() ? nullptr : &servers_[it->second];
}

bool ServerTable::IsAlive(ServerId id) const {
  const ServerState* server = Find(id);
  return server && server->alive;
}

bool ServerTable::HasRecentHeartbeat(ServerId id, Duration now) const {
  const ServerState* server = Find(id);
  return server && server->alive && now - server->last_contact < options_.responsive_within;
}

bool ServerTable::HasSteadyHeartbeats(ServerId id, Duration now) const {
  return HasRecentHeartbeat(id, now) && now - Find(id)->steady_since >= kSteadyAfter;
}

std::vector<v1::ServerAddress> ServerTable::SourcesFor(ServerId target,
                                                       std::vector<ServerId> sources) const {
  if (const ServerState* server = Find(target))
    std::stable_partition(sources.begin(), sources.end(),
                          [server](ServerId source) { return !server->links.IsCutFrom(source); });
  std::vector<v1::ServerAddress> addresses;
  for (ServerId source : sources) addresses.push_back(AddressOf(source));
  return addresses;
}

absl::StatusOr<const ServerState*> ServerTable::FindNamed(const std::string& name) const {
  std::vector<const ServerState*> on_host;
  for (const ServerState& server : all()) {
    if (IsSameAddress(server.address, name) || StrCat(server.id) == name) return &server;
    const std::string host = SplitAddress(server.address).first;
    if (IsSameAddress(name + ":", host + ":") || name == StrCat("[", host, "]"))
      on_host.push_back(&server);
  }
  if (on_host.size() == 1) return on_host.front();
  if (!on_host.empty())
    return MakeError(v1::INVALID, StrCat("there are ", on_host.size(), " chunkservers on '", name,
                                         "': specify one by its id or address"));
  return MakeError(v1::NO_ENTRY, StrCat("there is no chunkserver '", name,
                                        "'; 'appendfs admin servers' lists their ids and "
                                        "addresses"));
}

v1::ServerAddress ServerTable::AddressOf(ServerId id) const {
  v1::ServerAddress address;
  address.set_server_id(id.value());
  if (const ServerState* server = Find(id)) address.set_address(server->address);
  return address;
}

std::vector<PlacementCandidate> ServerTable::Candidates(Duration now, bool leaving) const {
  std::vector<PlacementCandidate> candidates;
  candidates.reserve(servers_.size());
  for (const ServerState& server : servers_)
    if (server.alive && (leaving || !server.draining))
      candidates.push_back(CandidateOf(server, now));
  return candidates;
}

std::optional<PlacementCandidate> ServerTable::Candidate(ServerId id, Duration now) const {
  const ServerState* server = Find(id);
  if (!server || !server->alive || server->draining) return std::nullopt;
  return CandidateOf(*server, now);
}

Spread ServerTable::best_spread() const {
  if (!best_spread_) best_spread_ = BestSpread(Candidates(last_tick_));
  return *best_spread_;
}

size_t ServerTable::known_count() const {
  return static_cast<size_t>(
      std::count_if(servers_.begin(), servers_.end(), [](const auto& s) { return s.known; }));
}

size_t ServerTable::alive_count() const {
  return static_cast<size_t>(
      std::count_if(servers_.begin(), servers_.end(), [](const auto& s) { return s.alive; }));
}

bool ServerTable::AllReported() const {
  return std::all_of(servers_.begin(), servers_.end(),
                     [](const auto& s) { return s.reported || !s.known; });
}

bool ServerTable::LiveReported() const {
  return std::all_of(servers_.begin(), servers_.end(),
                     [](const auto& s) { return s.reported || !s.alive; });
}

}  // namespace appendfs
