#include "master/sessions/spool_table.h"

#include <algorithm>
#include <chrono>

#include "master/sessions/host_name.h"

namespace appendfs {
namespace {

// Unchanged reports, as from a client that cannot save their count, are logged only this often. The
// next leader may therefore show a last contact that is too early by this much.
constexpr Duration kLogContactEvery = std::chrono::minutes(10);
constexpr int kMaxSummarizedHosts = 10;
// Keeps the sum over a million spools from overflowing, whatever their clients report.
constexpr uint64_t kMaxReportedBytes = uint64_t{1} << 43;

uint64_t OldestRecordRank(const SpoolTable::Spool& spool) {
  return spool.bytes() == 0 ? UINT64_MAX : spool.report.waiting_since_ns();
}

// Refused records have no age, so they count from their first report.
uint64_t WaitingSince(const v1::SpoolFill& fill, uint64_t before_ns, uint64_t now_ns) {
  if (fill.bytes() == 0 && fill.refused_bytes() == 0) return 0;
  const uint64_t oldest_ns = now_ns - std::min(fill.oldest_ms(), now_ns / 1'000'000) * 1'000'000;
  const bool has_age = fill.refused_bytes() == 0;
  return has_age || before_ns == 0 ? oldest_ns : std::min(oldest_ns, before_ns);
}

void AddSummarizedHost(const SpoolTable::Spool& spool,
                       google::protobuf::RepeatedPtrField<v1::SpoolStatus::Host>& hosts) {
  if (hosts.size() == kMaxSummarizedHosts) return;
  v1::SpoolStatus::Host& host = *hosts.Add();
  host.set_name(spool.report.host());
  host.set_bytes(spool.bytes());
}

}  // namespace

void SpoolTable::Load(ClientId client, const v1::SessionRecord& record) {
  Spool& spool = spools_[client];
  spool = {.report = record.report(),
           .silent_since_ns = record.silent_since_ns(),
           .identity = record.identity(),
           .copied_through = record.copied_through(),
           .superseded = record.superseded(),
           // A leader of an older release records only that a spool is superseded.
           .dismissed = record.dismissed() || (record.superseded() && !record.has_report()),
           .last_keepalive = clock_.Monotonic(),
           .logged_contact_ns = record.report().heard_ns()};
  // Nor does such a leader revoke a dismissal when the owner returns.
  spool.dismissed &= spool.superseded || spool.silent_since_ns != 0;
  if (spool.silent_since_ns != 0) spool.report.set_heard_ns(spool.silent_since_ns);
  if (spool.report.heard_ns() == 0) spool.report.set_heard_ns(clock_.WallNanos());
  if (spool.report.host().empty()) {
    const std::string_view host = HostInDescription(record.description());
    spool.report.set_host(host.empty() ? record.description().substr(0, kMaxHostNameBytes)
                                       : std::string(host));
  }
  Index(client, spool);
}

void SpoolTable::OnOpened(ClientId client, const v1::OpenSessionOp& request) {
  if (!spools_.contains(client)) {
    v1::SessionRecord record;
    record.set_description(request.description());
    record.mutable_report()->set_host(request.host());
    record.mutable_report()->set_heard_ns(clock_.WallNanos());
    Load(client, record);
  }
  OnOwnerAlive(client, request.identity());  // the OpenSessionOp has logged these changes
  // The spool's new owner counts refused records from zero.
  spools_.at(client).report.mutable_fill()->clear_refused_records();
}

void SpoolTable::Remove(ClientId client) {
  if (!spools_.contains(client)) return;
  Unindex(client);
  spools_.erase(client);
}

v1::NoteSpoolOp SpoolTable::OnOwnerAlive(ClientId client, uint64_t identity) {
  Spool& spool = Unindex(client);
  spool.last_keepalive = clock_.Monotonic();
  spool.has_called = true;
  spool.report.set_heard_ns(clock_.WallNanos());
  v1::NoteSpoolOp changes;
  if (spool.silent_since_ns != 0 || spool.superseded) {
    changes.set_silent_since_ns(spool.silent_since_ns = 0);
    changes.set_superseded(spool.superseded = false);
    changes.set_dismissed(spool.dismissed = false);
  }
  if (identity != 0 && spool.identity != identity) changes.set_identity(spool.identity = identity);
  Index(client, spool);
  return changes;
}

v1::NoteSpoolOp SpoolTable::OnFill(ClientId client, const v1::SpoolFill& fill,
                                   std::string_view host) {
  Spool& spool = Unindex(client);
  v1::SpoolReportRecord& report = spool.report;
  const v1::SpoolReportRecord before = report;
  if (!host.empty()) report.set_host(std::string(host.substr(0, kMaxHostNameBytes)));
  v1::SpoolFill& kept = *report.mutable_fill() = fill;
  kept.DiscardUnknownFields();
  kept.set_bytes(std::min(fill.bytes(), kMaxReportedBytes));
  kept.set_refused_bytes(std::min(fill.refused_bytes(), kMaxReportedBytes));
  report.set_waiting_since_ns(WaitingSince(fill, before.waiting_since_ns(), clock_.WallNanos()));
  Index(client, spool);
  v1::NoteSpoolOp changes;
  if (kept.bytes() != before.fill().bytes() || kept.reports() != before.fill().reports() ||
      kept.refused_bytes() != before.fill().refused_bytes() || report.host() != before.host() ||
      AgeOf(spool.logged_contact_ns) >= kLogContactEvery) {
    *changes.mutable_report() = report;
    spool.logged_contact_ns = report.heard_ns();
  }
  return changes;
}

v1::NoteSpoolOp SpoolTable::OnInherited(ClientId client, const v1::InheritedSpool& report,
                                        std::string_view host) {
  Spool& spool = Unindex(client);
  v1::NoteSpoolOp changes;
  if (report.through_sequence() > spool.copied_through)
    changes.set_copied_through(spool.copied_through = report.through_sequence());
  if (spool.superseded != report.delivered())
    changes.set_superseded(spool.superseded = report.delivered());
  // A rebooted host has all records of its old session. A host that was started from its disk
  // image, or rolled back to a snapshot without the backlog, must not hide that they are missing.
  const bool has_all =
      host == spool.report.host() && report.reports() >= spool.report.fill().reports();
  const bool dismissed = (spool.superseded && has_all) ||
                         (spool.dismissed && (spool.superseded || spool.silent_since_ns != 0));
  if (spool.dismissed != dismissed) changes.set_dismissed(spool.dismissed = dismissed);
  Index(client, spool);
  return changes;
}

bool SpoolTable::Dismiss(ClientId client) {
  if (DeliveryOf(spools_.at(client)) != v1::SessionInfo::SILENT) return false;
  Spool& spool = Unindex(client);
  spool.dismissed = true;
  Index(client, spool);
  return true;
}

void SpoolTable::Extend(Duration pause) {
  const Duration now = clock_.Monotonic();
  for (const ClientId client : reporting_) {
    Duration& last = spools_.at(client).last_keepalive;
    last = std::min(now, last + pause);
  }
}

std::vector<v1::NoteSpoolOp> SpoolTable::MarkSilent() {
  std::vector<v1::NoteSpoolOp> marked;
  const Duration now = clock_.Monotonic();
  for (auto next = reporting_.begin(); next != reporting_.end();) {
    const ClientId client = *next++;
    Spool& spool = spools_.at(client);
    if (now - spool.last_keepalive < timeout_) continue;
    Unindex(client);
    spool.silent_since_ns = std::max<uint64_t>(spool.report.heard_ns(), 1);
    Index(client, spool);
    v1::NoteSpoolOp& changes = marked.emplace_back();
    changes.set_client_id(client.value());
    changes.set_silent_since_ns(spool.silent_since_ns);
    changes.set_dismissed(spool.dismissed);
    *changes.mutable_report() = spool.report;
  }
  return marked;
}

std::vector<ClientId> SpoolTable::FindExpired(Duration time) const {
  std::vector<ClientId> expired;
  for (const auto& [since_ns, client] : expiring_) {
    if (IdleTime(spools_.at(client)) < time) break;
    expired.push_back(client);
  }
  return expired;
}

const SpoolTable::Spool* SpoolTable::Find(ClientId client) const {
  const auto found = spools_.find(client);
  return found == spools_.end() ? nullptr : &found->second;
}

size_t SpoolTable::CountOf(uint64_t identity) const {
  const auto found = by_identity_.find(identity);
  return found == by_identity_.end() ? 0 : found->second;
}

Duration SpoolTable::IdleTime(const Spool& spool) const {
  const Duration here = clock_.Monotonic() - spool.last_keepalive;
  if (spool.has_called && spool.silent_since_ns == 0) return here;
  return std::max(here, AgeOf(spool.report.heard_ns()));
}

v1::SessionInfo::Delivery SpoolTable::DeliveryOf(const Spool& spool) const {
  if (spool.dismissed) return v1::SessionInfo::DISMISSED;
  if (spool.silent_since_ns != 0) return v1::SessionInfo::SILENT;
  if (spool.bytes() == 0) return v1::SessionInfo::EMPTY;
  return AgeOf(spool.report.waiting_since_ns()) < timeout_ ? v1::SessionInfo::WAITING
                                                           : v1::SessionInfo::STUCK;
}

std::vector<ClientId> SpoolTable::ListUndelivered(size_t limit) const {
  const ByTime reporting = ReportingWithRecords();
  std::vector<ClientId> clients;
  auto live = reporting.begin(), lost = silent_.begin();
  while (clients.size() < limit && (live != reporting.end() || lost != silent_.end())) {
    const bool is_live = lost == silent_.end() || (live != reporting.end() && *live < *lost);
    clients.push_back((is_live ? live++ : lost++)->second);
  }
  return clients;
}

v1::SpoolStatus SpoolTable::Summarize() const {
  v1::SpoolStatus status;
  status.set_total(spools_.size());
  status.set_silent(silent_.size());
  status.set_dismissed(dismissed_);
  status.set_bytes(silent_bytes_);
  uint64_t oldest_ns = silent_.empty() ? UINT64_MAX : silent_.begin()->first;
  for (const auto& [since_ns, client] : silent_) {
    if (status.silent_hosts_size() == kMaxSummarizedHosts) break;
    AddSummarizedHost(spools_.at(client), *status.mutable_silent_hosts());
  }
  for (const auto& [since_ns, client] : ReportingWithRecords()) {
    const Spool& spool = spools_.at(client);
    oldest_ns = std::min(oldest_ns, since_ns);
    status.set_bytes(status.bytes() + spool.bytes());
    if (DeliveryOf(spool) == v1::SessionInfo::STUCK) {
      status.set_stuck(status.stuck() + 1);
      AddSummarizedHost(spool, *status.mutable_stuck_hosts());
    } else {
      status.set_waiting(status.waiting() + 1);
      AddSummarizedHost(spool, *status.mutable_waiting_hosts());
    }
  }
  status.set_oldest_ms(static_cast<uint64_t>(AgeOf(oldest_ns) / std::chrono::milliseconds(1)));
  return status;
}

SpoolTable::Spool& SpoolTable::Unindex(ClientId client) {
  Spool& spool = spools_.at(client);
  reporting_.erase(client);
  if (silent_.erase({OldestRecordRank(spool), client}) != 0) silent_bytes_ -= spool.bytes();
  expiring_.erase({spool.silent_since_ns, client});
  dismissed_ -= spool.dismissed ? 1 : 0;
  if (--by_identity_[spool.identity] == 0) by_identity_.erase(spool.identity);
  return spool;
}

void SpoolTable::Index(ClientId client, const Spool& spool) {
  dismissed_ += spool.dismissed ? 1 : 0;
  ++by_identity_[spool.identity];
  if (spool.silent_since_ns == 0) {
    reporting_.insert(client);
    return;
  }
  if (spool.superseded && spool.copied_through == 0)
    expiring_.emplace(spool.silent_since_ns, client);
  if (spool.dismissed) return;
  silent_.emplace(OldestRecordRank(spool), client);
  silent_bytes_ += spool.bytes();
}

Duration SpoolTable::AgeOf(uint64_t wall_ns) const {
  const uint64_t now_ns = clock_.WallNanos();
  return std::chrono::nanoseconds(now_ns - std::min(now_ns, wall_ns));
}

SpoolTable::ByTime SpoolTable::ReportingWithRecords() const {
  ByTime found;
  for (const ClientId client : reporting_)
    if (const Spool& spool = spools_.at(client); spool.bytes() != 0 && !spool.dismissed)
      found.emplace(OldestRecordRank(spool), client);
  return found;
}

}  // namespace appendfs
