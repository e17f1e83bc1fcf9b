#include "master/chunks/repair/quarantine.h"

#include <glog/logging.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/str_cat.h"
#include "common/util/plural.h"
#include "master/state/ops/quarantine_records.h"
#include "master/tables/records.h"
#include "master/tables/restore_keys.h"
#include "proto/backup.pb.h"

namespace appendfs {
namespace {

constexpr size_t kHandlesPerOperation = 1000;
constexpr int kListedReplicasPerPage = 10'000;
// A restart of the master extends a quarantine by this much at most.
constexpr Duration kLogClockEvery = std::chrono::minutes(10);
// The minimum time between early releases on one server. By then heartbeats show the space that the
// last one has freed.
constexpr Duration kBetweenEarlyReleases = std::chrono::seconds(30);

// Returns how many bytes the server must free in order not to be nearly full. It should have 5 %
// free, but no more than 10 GiB and no less than two chunks.
uint64_t MissingFreeSpace(const ServerState& server, uint64_t chunk_bytes) {
  constexpr uint64_t kAmpleBytes = 10ull << 30;
  // A failed disk reports no free space, and deleting from the others would not help it.
  const bool has_failed_disk = std::ranges::any_of(
      server.disks, [](const v1::DiskInfo& disk) { return !disk.failure().empty(); });
  if (!server.reported || server.capacity_bytes == 0 || has_failed_disk) return 0;
  const uint64_t wanted =
      std::max(2 * chunk_bytes, std::min(server.capacity_bytes / 20, kAmpleBytes));
  return wanted - std::min(wanted, server.available_bytes);
}

std::string DescribeAmount(const Quarantine::Amount& amount) {
  return StrCat(Counted(amount.replicas, "replica"), " (", Counted(amount.bytes, "byte"), ")");
}

}  // namespace

absl::Status Quarantine::Load(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::RestoreRecord> restore,
                            GetRecord<v1::RestoreRecord>(tables, Table::kMeta, kRestoredKey));
  if (restore && restore->kept_below() != 0) {
    restored_below_ = restore->kept_below();
  } else if (restore) {
    restored_from_ = restore->unknown_from();
    restored_below_ = restore->forgotten_below();
  }
  APPENDFS_ASSIGN_OR_RETURN(const QuarantineRecords records, ReadQuarantine(tables));
  clock_at_start_ = std::chrono::milliseconds(records.clock_ms);
  last_logged_ = cluster_.started();
  for (const auto& [handle, entered_ms] : records.entered_ms)
    entries_[handle].entered = std::chrono::milliseconds(entered_ms);
  return absl::OkStatus();
}

void Quarantine::SetPeriod(Duration period) {
  period_ = period;
  next_expiry_ = Duration::zero();
}

Duration Quarantine::ClockAt(Duration now) const {
  return clock_at_start_ + (now - cluster_.started());
}

Quarantine::Amount Quarantine::total() const {
  Amount total;
  for (const auto& [server, held] : held_) {
    total.replicas += held.amount.replicas;
    total.bytes += held.amount.bytes;
  }
  return total;
}

v1::ListQuarantineResponse Quarantine::List(ChunkHandle after) const {
  v1::ListQuarantineResponse list;
  const Duration clock = ClockAt(cluster_.Now());
  for (auto entry = entries_.upper_bound(after);
       entry != entries_.end() && list.replicas_size() < kListedReplicasPerPage; ++entry) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(
        std::max(entry->second.entered + period_ - clock, Duration::zero()));
    for (const auto& [server, length] : entry->second.lengths) {
      v1::QuarantinedReplica& replica = *list.add_replicas();
      replica.set_handle(entry->first.value());
      *replica.mutable_server() = cluster_.servers.AddressOf(server);
      replica.set_length(length);
      replica.set_left_ms(static_cast<uint64_t>(left.count()));
    }
  }
  return list;
}

void Quarantine::OnTick(Duration now) {
  if (!cluster_.MayDelete()) return;
  AdmitReported(now);
  if (entries_.empty()) return;
  if (ClockAt(now) >= next_expiry_) ReleaseExpired(now);
  for (auto& [server, held] : held_) ReleaseForSpace(server, held, now);
  if (now - last_logged_ >= kLogClockEvery) Log({}, {}, now);
}

// --- entering ------------------------------------------------------------------------------

bool Quarantine::IsDecided(ChunkHandle handle, ServerId server) const {
  // An empty chunk is garbage only on the servers that have confirmed it as empty.
  return (gc_driver_.Covers(handle, server) && !entries_.contains(handle)) ||
         (handle.value() >= restored_from_ && handle.value() < restored_below_);
}

void Quarantine::OnUnknown(ServerId server, const v1::ReplicaReport& report) {
  const ChunkHandle handle(report.handle());
  if (handle_allocator_.IsBeingCreated(handle)) return;
  if (handle.value() >= handle_allocator_.end()) {
    LOG(ERROR) << "chunk=" << handle << " server=" << server
               << ": this master has never allocated this handle; ignoring the replica";
    return;
  }
  if (IsDecided(handle, server)) return gc_driver_.Discard(handle, {server});
  if (const auto entry = entries_.find(handle); entry != entries_.end() &&
                                                entry->second.sealed_empty_in &&
                                                !entry->second.lengths.contains(server))
    return LookFor(server, handle, entry->second.sealed_empty_in);
  reported_[server].push_back(report);
}

void Quarantine::OnSettled(const RecoveryResult& chunk) {
  if (chunk.unconfirmed.empty()) return;
  const Duration now = cluster_.Now();
  entries_.try_emplace(chunk.handle(), Entry{ClockAt(now), {}, chunk.inode()});
  next_expiry_ = std::min(next_expiry_, ClockAt(now) + period_);
  Log({chunk.handle()}, {}, now);
  for (ServerId server : chunk.unconfirmed)
    if (cluster_.servers.IsAlive(server)) LookFor(server, chunk.handle(), chunk.inode());
}

// A fence returns the length, and also stops a primary that does not know of the recovery.
void Quarantine::LookFor(ServerId server, ChunkHandle handle, InodeId inode) {
  v1::FenceRequest::Item fence;
  fence.set_handle(handle.value());
  fence.set_epoch(kLastEpoch);
  cluster_.Send(
      server, std::move(fence),
      [=, this](const absl::StatusOr<v1::FenceResponse::Item>& fenced) CLUSTER_LOCKED {
        if (!fenced.ok() && !HasReason(fenced.status(), v1::REPLICA_DAMAGED)) return;
        if (fenced.ok() && fenced->durable_length() == 0)
          return gc_driver_.Discard(handle, {server});
        v1::ReplicaReport& report = reported_[server].emplace_back();
        report.set_handle(handle.value());
        if (!fenced.ok()) return;
        report.set_length(fenced->durable_length());
        cluster_.events().Emit(
            {"bytes-cut", ClusterEvent::Level::kInfo,
             StrCat(Describe(*cluster_.servers.Find(server)), " had ",
                    Counted(report.length(), "byte"),
                    " that a recovery has left out, normally of unacknowledged appends; 'appendfs "
                    "admin quarantine' can save them"),
             server, handle, inode});
      });
}

void Quarantine::AdmitReported(Duration now) {
  if (reported_.empty()) return;
  const std::unique_ptr<KeyValueReader> tables = cluster_.Snapshot();
  std::vector<ChunkHandle> entered;
  Amount new_replicas;
  for (const auto& [server, reports] : std::exchange(reported_, {})) {
    for (const v1::ReplicaReport& report : reports) {
      const ChunkHandle handle(report.handle());
      if (cluster_.chunks.Contains(handle)) continue;
      // If a file has the chunk and only the table in memory lacks it, the garbage collector's
      // check before a deletion puts the replica back into service.
      if (FindChunk(*tables, handle).value_or(std::nullopt)) {
        gc_driver_.Discard(handle, {server});
        continue;
      }
      const auto [entry, is_new] = entries_.try_emplace(handle, Entry{ClockAt(now), {}});
      if (!entry->second.lengths.emplace(server, report.length()).second) continue;
      held_[server].amount.replicas += 1;
      held_[server].amount.bytes += report.length();
      if (report.primary()) StopAppends(server, report);
      if (is_new) entered.push_back(handle);
      // Report only chunks that enter quarantine now. The others were reported when they entered.
      if (entry->second.entered != ClockAt(now)) continue;
      LOG(WARNING) << "quarantined: chunk=" << handle << " server=" << server
                   << " length=" << report.length();
      new_replicas.replicas += 1;
      new_replicas.bytes += report.length();
    }
  }
  if (entered.empty()) return;
  next_expiry_ = std::min(next_expiry_, ClockAt(now) + period_);
  Log(entered, {}, now);
  // Empty replicas are routine: a master that stops leaves behind the chunks it created in advance.
  cluster_.events().Emit(
      {"replicas-quarantined",
       new_replicas.bytes > 0 ? ClusterEvent::Level::kWarning : ClusterEvent::Level::kInfo,
       StrCat("quarantined ", DescribeAmount(new_replicas),
              " that the metadata does not know; the setting quarantine-keep says when they are "
              "deleted")});
}

// A writer that still has the chunk open would keep getting acknowledgements for bytes that no file
// contains. Fencing with the next epoch stops that, and a master that knows the chunk can still
// recover it.
void Quarantine::StopAppends(ServerId server, const v1::ReplicaReport& report) {
  v1::FenceRequest::Item fence;
  fence.set_handle(report.handle());
  fence.set_epoch(report.epoch() + 1);
  cluster_.Send(
      server, std::move(fence),
      [server, handle = report.handle()](const absl::StatusOr<v1::FenceResponse::Item>& fenced) {
        LOG_IF(WARNING, !fenced.ok()) << "quarantined, but not fenced: chunk=" << handle
                                      << " server=" << server << ": " << fenced.status().message();
      });
}

// --- leaving -------------------------------------------------------------------------------

void Quarantine::ForgetServer(ServerId server) {
  reported_.erase(server);
  if (held_.erase(server) == 0) return;
  for (auto& [handle, entry] : entries_) entry.lengths.erase(server);
}

void Quarantine::Release(ChunkHandle handle, Entry& entry, ServerId server, Amount& released) {
  const uint64_t length = entry.lengths.extract(server).mapped();
  held_[server].amount.replicas -= 1;
  held_[server].amount.bytes -= length;
  released.replicas += 1;
  released.bytes += length;
  LOG(WARNING) << "released from quarantine: chunk=" << handle << " server=" << server;
  gc_driver_.Discard(handle, {server});
}

void Quarantine::OnMustMove(ServerId server, ChunkHandle handle) {
  const auto entry = entries_.find(handle);
  if (entry == entries_.end() || !entry->second.lengths.contains(server)) return;
  if (std::ranges::any_of(entry->second.lengths, [](const auto& one) { return one.second > 0; }))
    return;
  Amount released;
  Release(handle, entry->second, server, released);
}

void Quarantine::ReleaseExpired(Duration now) {
  std::vector<ChunkHandle> left;
  Amount released;
  next_expiry_ = Duration::max();
  for (auto& [handle, entry] : entries_) {
    if (const Duration expiry = entry.entered + period_; expiry > ClockAt(now)) {
      next_expiry_ = std::min(next_expiry_, expiry);
      continue;
    }
    while (!entry.lengths.empty()) Release(handle, entry, entry.lengths.begin()->first, released);
    left.push_back(handle);
  }
  if (left.empty()) return;
  for (ChunkHandle handle : left) entries_.erase(handle);
  Log({}, left, now);
  if (released.replicas > 0)
    cluster_.events().Emit(
        {"quarantine-expired", ClusterEvent::Level::kInfo,
         StrCat("deleting ", DescribeAmount(released), " at the end of their quarantine")});
}

void Quarantine::ReleaseForSpace(ServerId server, Held& held, Duration now) {
  if (held.amount.bytes == 0 || now < held.next_early_release) return;
  const uint64_t missing =
      MissingFreeSpace(*cluster_.servers.Find(server), cluster_.options().chunk_bytes);
  if (missing == 0) return;
  held.next_early_release = now + kBetweenEarlyReleases;
  Amount released;
  // Handles increase over time, so the oldest chunks are released first.
  for (auto& [handle, entry] : entries_) {
    if (released.bytes >= missing) break;
    if (entry.lengths.contains(server)) Release(handle, entry, server, released);
  }
  cluster_.EmitServerEvent("quarantine-cut-short", ClusterEvent::Level::kWarning, server,
                           StrCat("is nearly full: deleting ", DescribeAmount(released),
                                  " before the end of the quarantine"));
}

void Quarantine::Log(const std::vector<ChunkHandle>& entered, const std::vector<ChunkHandle>& left,
                     Duration now) {
  last_logged_ = now;
  const auto clock = std::chrono::duration_cast<std::chrono::milliseconds>(ClockAt(now));
  size_t next = 0;
  do {
    v1::MetaOp op;
    v1::NoteQuarantineOp& note = *op.mutable_note_quarantine();
    note.set_clock_ms(static_cast<uint64_t>(clock.count()));
    for (const size_t end = next + kHandlesPerOperation; next < end; ++next) {
      if (next < entered.size()) note.add_entered(entered[next].value());
      if (next < left.size()) note.add_left(left[next].value());
    }
    cluster_.Propose(std::move(op), [](const absl::StatusOr<v1::MetaResult>& result) {
      LOG_IF(ERROR, !result.ok()) << "cannot log the quarantine: " << result.status().message();
    });
  } while (next < std::max(entered.size(), left.size()));
}

}  // namespace appendfs
