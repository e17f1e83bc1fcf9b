#include "fuse/daemon/mount_report.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "client/spool/spool_directory.h"
#include "common/os/resident_memory.h"
#include "common/protocol.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/version.h"
#include "fuse/files/line_buffer.h"

namespace appendfs::fuse {
namespace {

constexpr size_t kMaxListed = 100;

uint64_t Micros(Duration time) {
  return static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(time).count());
}
uint64_t Millis(Duration time) { return Micros(time) / 1000; }

std::string FirstLine(const std::string& path) {
  std::ifstream file(path);
  std::string line;
  std::getline(file, line);
  return line;
}

uint64_t CountEntries(const char* directory) {
  std::error_code error;
  uint64_t count = 0;
  for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
       entry.increment(error))
    ++count;
  return count;
}

void AddCalls(const MountState& state, v1::GetMountStatsResponse& report) {
  for (const CallStats::Summary& summary : state.calls->stats().GetAll()) {
    v1::MountCalls& calls = *report.add_calls();
    calls.set_name(std::string(CallName(summary.kind)));
    calls.set_count(summary.count);
    calls.set_in_flight(summary.in_flight);
    calls.set_p50_us(Micros(summary.p50));
    calls.set_p99_us(Micros(summary.p99));
    calls.set_max_us(Micros(summary.max));
    calls.set_total_us(Micros(summary.total));
  }
}

void AddWaiting(const MountState& state, v1::GetMountStatsResponse& report) {
  std::vector<std::shared_ptr<Call>> in_flight = state.calls->InFlight();
  std::sort(in_flight.begin(), in_flight.end(),
            [](const auto& a, const auto& b) { return a->begun < b->begun; });
  if (in_flight.size() > kMaxListed) in_flight.resize(kMaxListed);
  const Duration now = state.calls->Now();
  for (const std::shared_ptr<Call>& call : in_flight) {
    v1::MountWaiting& waiting = *report.add_waiting();
    waiting.set_name(std::string(CallName(call->kind)));
    waiting.set_inode(call->inode.value());
    waiting.set_pid(call->caller);
    if (call->caller > 0) waiting.set_command(FirstLine(StrCat("/proc/", call->caller, "/comm")));
    waiting.set_waiting_ms(Millis(now - call->begun));
  }
}

void AddQueues(MountState& state, v1::GetMountStatsResponse& report) {
  uint64_t records = 0, bytes = 0;
  for (const AppendQueueReport& queue : state.client.AppendQueues()) {
    records += queue.records;
    bytes += queue.bytes;
    if (static_cast<size_t>(report.queues_size()) >= kMaxListed) continue;
    v1::MountQueue& listed = *report.add_queues();
    listed.set_inode(queue.inode.value());
    listed.set_records(queue.records);
    listed.set_bytes(queue.bytes);
    listed.set_sent_batches(queue.sent_batches);
    listed.set_waiting_ms(static_cast<uint64_t>(queue.waiting.count()));
    listed.set_handle(queue.chunk.value());
    listed.set_epoch(queue.epoch.value());
    listed.set_primary(queue.primary);
    listed.set_failures(static_cast<uint32_t>(queue.failures));
    listed.set_reason(ToValidUtf8(queue.reason));
  }
  report.set_queued_records(records);
  report.set_queued_bytes(bytes);
}

std::string_view NameOf(Ack ack) {
  switch (ack) {
    case Ack::kBuffered: return "buffered";
    case Ack::kCommit: return "commit";
    case Ack::kSpool: return "spool";
  }
  return "";
}

void AddSpool(const MountState& state, v1::GetMountStatsResponse& report) {
  if (state.options.spool.empty()) return;
  const SpoolReport now = state.client.Spool();
  v1::MountSpool& spool = *report.mutable_spool();
  spool.set_directory(state.options.spool);
  spool.set_client_id(now.client.value());
  spool.set_bytes(now.bytes);
  spool.set_room_bytes(now.limit_bytes);
  spool.set_files(now.files);
  spool.set_oldest_ms(static_cast<uint64_t>(now.oldest.count()));
  spool.set_shipped_bytes(now.shipped_bytes);
  spool.set_shipped_per_second(now.shipped_per_second);
  spool.set_refused_records(now.refused_records);
  spool.set_refused_files(now.refused_files);
  spool.set_refused_bytes(now.refused_bytes);
  if (now.usable_bytes) spool.set_usable_bytes(*now.usable_bytes);
  spool.set_offline(now.offline);
  spool.set_disk_failing(now.disk_failing);
  spool.set_perhaps_twice(now.perhaps_twice);
  spool.set_hidden(IsSpoolHidden(state.options.spool, state.options.spool_descriptor));
  spool.set_trouble(ToValidUtf8(now.trouble));
  spool.set_unavailable(ToValidUtf8(now.unavailable));
}

}  // namespace

std::string DescribeOptions(const MountOptions& options) {
  std::string list =
      StrCat(options.read_only ? "ro" : "rw", ",ack=", NameOf(options.ack),
             ",timeout=", FromAbsl(absl::FormatDuration(absl::FromChrono(options.timeout))));
  if (options.entry_timeout_seconds)
    list += StrCat(",entry_timeout=", *options.entry_timeout_seconds);
  if (options.attr_timeout_seconds) list += StrCat(",attr_timeout=", *options.attr_timeout_seconds);
  if (options.queue_bytes) list += StrCat(",queue=", *options.queue_bytes);
  if (options.readahead_bytes) list += StrCat(",readahead=", *options.readahead_bytes);
  if (options.cache_bytes) list += StrCat(",cache=", *options.cache_bytes);
  if (!options.spool.empty()) list += StrCat(",spool=", options.spool);
  if (options.spool_size) list += StrCat(",spool_size=", *options.spool_size);
  if (!options.cluster_uuid.empty()) list += StrCat(",cluster=", options.cluster_uuid);
  if (!options.metrics.empty()) list += StrCat(",metrics=", options.metrics);
  if (options.offline) list += ",offline";
  if (options.lines) list += ",lines";
  if (options.keep_removed) list += ",keep_removed";
  if (options.local_lock) list += ",local_lock";
  if (options.inotify) list += ",inotify";
  list += options.keeper ? ",keeper" : ",nokeeper";
  if (options.allow_other) list += *options.allow_other ? ",allow_other" : ",noallow_other";
  for (const std::string& option : options.kernel_options) list += StrCat(",", option);
  return list;
}

v1::GetMountStatsResponse ReportOf(MountState& state) {
  v1::GetMountStatsResponse report;
  *report.mutable_version() = OurProtocol();
  report.set_source(state.options.source);
  report.set_mountpoint(state.options.mountpoint);
  report.set_identity(state.options.identity);
  MountOptions in_effect = state.options;
  in_effect.local_lock = state.local_locks != nullptr;
  report.set_options(DescribeOptions(in_effect));
  report.set_unserved_watcher_pid(*state.unserved_watcher);
  for (const std::string& text : state.event_problems.List()) report.add_event_problems(text);
  report.set_pid(state.journal == nullptr ? getpid() : getppid());
  report.set_daemon_pid(getpid());
  report.set_restarts(state.journal == nullptr ? 0 : state.journal->restarts);
  report.set_upgrade_failed(state.upgrade_failed);
  report.set_removed_files_written(state.client.RemovedFilesWritten());
  report.set_program_version(ProgramVersion());
  report.set_cluster_uuid(state.client.cluster_uuid());
  report.set_client_id(state.client.id().value());
  report.set_uptime_ms(Millis(state.calls->Now() - state.begun));
  report.set_resident_bytes(ResidentBytes());
  report.set_threads(CountEntries("/proc/self/task"));
  report.set_descriptors(CountEntries("/proc/self/fd"));
  report.set_inodes(state.inodes.size());
  report.set_file_handles(state.files.size());
  report.set_directory_handles(state.directories.size());
  report.set_leaving(state.unmounting);
  const ReadCacheReport cache = state.client.ReadCache();
  report.set_cached_bytes(cache.bytes);
  report.set_cache_hits(cache.hits);
  report.set_cache_misses(cache.misses);
  AddCalls(state, report);
  AddWaiting(state, report);
  // In the order in which a line moves, so that `appendfs umount` does not miss one in transit.
  report.set_held_bytes(LineBuffer::HeldByProcess());
  AddQueues(state, report);
  AddSpool(state, report);
  return report;
}

v1::AbortMountResponse AbortAll(MountState& state) {
  const absl::Status why = AbortedByOperator();
  v1::AbortMountResponse response;
  *response.mutable_version() = OurProtocol();
  const std::vector<std::shared_ptr<Call>> in_flight = state.calls->InFlight();
  const AppendsGivenUp given_up = state.client.GiveUpAppends(why);
  for (const std::shared_ptr<Call>& call : in_flight) call->interruption.Fire(why);
  response.set_calls(in_flight.size());
  response.set_files(given_up.files);
  response.set_records(given_up.records);
  response.set_bytes(given_up.bytes);
  return response;
}

}  // namespace appendfs::fuse
