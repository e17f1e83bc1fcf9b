#include <algorithm>
#include <iostream>

#include "absl/strings/str_format.h"
#include "absl/time/time.h"
#include "cli/mounts/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

std::string Latency(uint64_t micros) { return FormatDuration(absl::Microseconds(micros)); }

Json ToJson(const MountReport& report) {
  Json json;
  AddBytes(json, "mountpoint", report.mount.mountpoint);
  json["source"] = report.mount.source;
  json["state"] = StateName(report.state);
  json["device"] = report.mount.device;
  json["owner"] = report.mount.owner;
  json["socket"] = SocketOf(report.mount);
  if (report.stats) {
    json["pid"] = report.stats->pid();
    json["daemon_pid"] = report.stats->daemon_pid();
    json["uptime_ms"] = report.stats->uptime_ms();
    json["queued_bytes"] = report.stats->queued_bytes();
    json["spooled_bytes"] = report.stats->spool().bytes();
    json["waiting"] = report.stats->waiting_size();
  } else if (report.state == MountState::kUnresponsive) {
    json["reason"] = std::string(report.error.message());
  }
  return json;
}

uint64_t UsableBytes(const v1::MountSpool& spool) {
  return spool.has_usable_bytes() ? spool.usable_bytes() : spool.room_bytes();
}

Json ToJson(const v1::MountSpool& spool) {
  Json json;
  AddBytes(json, "directory", spool.directory());
  json.update({{"client_id", spool.client_id()},
               {"bytes", spool.bytes()},
               {"room_bytes", spool.room_bytes()},
               {"files", spool.files()},
               {"oldest_ms", spool.oldest_ms()},
               {"shipped_bytes", spool.shipped_bytes()},
               {"shipped_per_second", spool.shipped_per_second()},
               {"refused_records", spool.refused_records()},
               {"refused_files", spool.refused_files()},
               {"refused_bytes", spool.refused_bytes()},
               {"usable_bytes", UsableBytes(spool)},
               {"hidden", spool.hidden()},
               {"perhaps_twice", spool.perhaps_twice()},
               {"trouble", spool.trouble()},
               {"unavailable", spool.unavailable()}});
  return json;
}

Json ToJson(const v1::GetMountStatsResponse& stats) {
  Json json;
  AddBytes(json, "mountpoint", stats.mountpoint());
  json.update({{"source", stats.source()},
               {"options", stats.options()},
               {"pid", stats.pid()},
               {"daemon_pid", stats.daemon_pid()},
               {"restarts", stats.restarts()},
               {"version", stats.program_version()},
               {"cluster_uuid", stats.cluster_uuid()},
               {"client_id", stats.client_id()},
               {"leaving", stats.leaving()},
               {"uptime_ms", stats.uptime_ms()},
               {"resident_bytes", stats.resident_bytes()},
               {"threads", stats.threads()},
               {"descriptors", stats.descriptors()},
               {"inodes", stats.inodes()},
               {"file_handles", stats.file_handles()},
               {"directory_handles", stats.directory_handles()},
               {"queued_records", stats.queued_records()},
               {"queued_bytes", stats.queued_bytes()},
               {"removed_files_written", stats.removed_files_written()},
               {"unserved_watcher_pid", stats.unserved_watcher_pid()},
               {"event_problems", std::vector<std::string>(stats.event_problems().begin(),
                                                           stats.event_problems().end())},
               {"cached_bytes", stats.cached_bytes()},
               {"cache_hits", stats.cache_hits()},
               {"cache_misses", stats.cache_misses()}});
  if (stats.has_spool()) json["spool"] = ToJson(stats.spool());
  json["calls"] = Json::object();
  for (const v1::MountCalls& calls : stats.calls())
    json["calls"][calls.name()] = {{"count", calls.count()},   {"in_flight", calls.in_flight()},
                                   {"p50_us", calls.p50_us()}, {"p99_us", calls.p99_us()},
                                   {"max_us", calls.max_us()}, {"total_us", calls.total_us()}};
  json["waiting"] = Json::array();
  for (const v1::MountWaiting& waiting : stats.waiting())
    json["waiting"].push_back({{"call", waiting.name()},
                               {"inode", waiting.inode()},
                               {"pid", waiting.pid()},
                               {"command", waiting.command()},
                               {"waiting_ms", waiting.waiting_ms()}});
  json["queues"] = Json::array();
  for (const v1::MountQueue& queue : stats.queues())
    json["queues"].push_back({{"inode", queue.inode()},
                              {"records", queue.records()},
                              {"bytes", queue.bytes()},
                              {"sent_batches", queue.sent_batches()},
                              {"waiting_ms", queue.waiting_ms()},
                              {"handle", queue.handle()},
                              {"epoch", queue.epoch()},
                              {"primary", queue.primary()},
                              {"failures", queue.failures()},
                              {"reason", queue.reason()}});
  return json;
}

std::string OrDash(std::string text) { return text.empty() ? "-" : text; }

void PrintSpool(const v1::MountSpool& spool, Output& output) {
  output.out << "spooled: ";
  if (!spool.unavailable().empty()) {
    output.out << "unavailable: " << PrintableName(spool.unavailable()) << "\n";
    return;
  }
  output.out << BytesToString(spool.bytes()) << " of " << BytesToString(spool.room_bytes())
             << " in " << PrintableName(spool.directory());
  if (spool.bytes() > 0)
    output.out << ", for " << Counted(spool.files(), "file") << ", oldest record "
               << DurationToString(spool.oldest_ms() / 1000 * 1000) << " old; draining at "
               << BytesToString(spool.shipped_per_second()) << "/s";
  output.out << "\n";
  if (!spool.trouble().empty()) output.out << "         " << PrintableName(spool.trouble()) << "\n";
  if (spool.hidden())
    output.out
        << "         its path leads elsewhere now: mount the spool's filesystem before this one\n";
  if (spool.refused_files() > 0)
    output.out << "         " << Counted(spool.refused_files(), "file")
               << " in refused/ with records that could not be appended\n";
  if (spool.refused_bytes() > 0)
    output.out << "         refused records take " << BytesToString(spool.refused_bytes())
               << " of the spool\n";
  // The directory's other files alone never take more than half.
  if (UsableBytes(spool) < spool.room_bytes() / 2)
    output.out << "         the disk's free space limits the spool to "
               << BytesToString(UsableBytes(spool)) << "\n";
  if (spool.perhaps_twice() > 0)
    output.out << "         an operator ended this spool: "
               << Counted(spool.perhaps_twice(), "record") << " may have been appended twice\n";
}

void PrintTables(const v1::GetMountStatsResponse& stats, Output& output) {
  if (stats.calls_size() > 0) {
    Table calls("lrrrrr");
    calls.Add({"CALL", "COUNT", "IN FLIGHT", "P50", "P99", "MAX"});
    for (const v1::MountCalls& one : stats.calls())
      calls.Add({one.name(), StrCat(one.count()), StrCat(one.in_flight()), Latency(one.p50_us()),
                 Latency(one.p99_us()), Latency(one.max_us())});
    output.out << "\n" << calls.Render();
  }
  if (stats.waiting_size() > 0) {
    Table waiting("rlrlr");
    waiting.Add({"WAITING", "CALL", "INODE", "COMMAND", "PID"});
    for (const v1::MountWaiting& one : stats.waiting())
      waiting.Add({DurationToString(one.waiting_ms()), one.name(),
                   one.inode() == 0 ? "-" : StrCat(one.inode()),
                   OrDash(PrintableName(one.command())), one.pid() == 0 ? "-" : StrCat(one.pid())});
    output.out << "\n" << waiting.Render();
  }
  if (stats.queues_size() > 0) {
    Table queues("rrrrrll");
    queues.Add({"QUEUED", "INODE", "RECORDS", "BYTES", "CHUNK", "PRIMARY", "RETRY REASON"});
    for (const v1::MountQueue& one : stats.queues())
      queues.Add({DurationToString(one.waiting_ms()), StrCat(one.inode()), StrCat(one.records()),
                  HumanBytes(one.bytes()), one.handle() == 0 ? "-" : StrCat(one.handle()),
                  OrDash(one.primary()), OrDash(PrintableName(one.reason()))});
    output.out << "\n" << queues.Render();
  }
}

}  // namespace

ExitCode PrintMounts(const std::vector<MountReport>& mounts, Output& output) {
  const bool all_serve = std::all_of(mounts.begin(), mounts.end(), [](const MountReport& mount) {
    return mount.state == MountState::kServing;
  });
  if (output.json) {
    Json list = Json::array();
    for (const MountReport& mount : mounts) list.push_back(ToJson(mount));
    output.out << ToPrettyText(list) << "\n";
  } else if (!mounts.empty()) {
    Table table("lllrrrr");
    table.Add({"MOUNT POINT", "SOURCE", "STATE", "PID", "UP", "QUEUED", "SPOOLED"});
    for (const MountReport& mount : mounts)
      table.Add({PrintableName(mount.mount.mountpoint), PrintableName(mount.mount.source),
                 std::string(StateName(mount.state)),
                 mount.stats ? StrCat(mount.stats->pid()) : "-",
                 mount.stats ? DurationToString(mount.stats->uptime_ms() / 1000 * 1000) : "-",
                 mount.stats ? HumanBytes(mount.stats->queued_bytes()) : "-",
                 mount.stats && mount.stats->has_spool() ? HumanBytes(mount.stats->spool().bytes())
                                                         : "-"});
    output.out << table.Render();
  }
  return all_serve ? ExitCode::kDone : ExitCode::kUnhealthy;
}

void PrintMountStats(const v1::GetMountStatsResponse& stats, bool one_line, Output& output) {
  if (output.json) {
    output.out << (one_line ? ToText(ToJson(stats)) : ToPrettyText(ToJson(stats))) << "\n";
    return;
  }
  output.out << PrintableName(stats.mountpoint()) << ": " << PrintableName(stats.source()) << " ("
             << stats.options() << ")" << (stats.leaving() ? ", shutting down" : "") << "\n"
             << "daemon:  pid " << stats.daemon_pid() << ", version " << stats.program_version()
             << ", up " << DurationToString(stats.uptime_ms() / 1000 * 1000) << ", client "
             << stats.client_id() << " of cluster " << stats.cluster_uuid() << "\n"
             << "uses:    " << BytesToString(stats.resident_bytes()) << " of memory, "
             << stats.threads() << " threads, " << stats.descriptors() << " descriptors\n"
             << "open:    " << Counted(stats.file_handles(), "file") << ", "
             << Counted(stats.directory_handles(), "directory", "directories") << "; "
             << Counted(stats.inodes(), "inode") << " known\n"
             << "queued:  " << Counted(stats.queued_records(), "record") << ", "
             << BytesToString(stats.queued_bytes()) << "\n"
             << "cached:  " << BytesToString(stats.cached_bytes()) << " of file data; "
             << stats.cache_hits() << " of " << stats.cache_hits() + stats.cache_misses()
             << " lookups were hits\n";
  if (HasKeeper(stats))
    output.out << "keeper:  pid " << stats.pid() << ", " << Counted(stats.restarts(), "restart")
               << "\n";
  if (stats.removed_files_written() != 0)
    output.out << "removed: appended to " << Counted(stats.removed_files_written(), "file")
               << " that had been removed; the mount's log has the names\n";
  if (const int watcher = stats.unserved_watcher_pid(); watcher != 0)
    output.out << "warning: pid " << watcher
               << " watches this mount with inotify, and misses rotations and the changes of other "
                  "hosts; mount again as root with -o inotify, or let it poll\n";
  for (const std::string& problem : stats.event_problems())
    output.out << "warning: " << problem << "\n";
  if (stats.has_spool()) PrintSpool(stats.spool(), output);
  PrintTables(stats, output);
}

}  // namespace appendfs::cli
