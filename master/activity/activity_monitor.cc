#include "master/activity/activity_monitor.h"

#include "common/log_chain.h"
#include "common/util/address.h"
#include "master/sessions/host_name.h"
#include "master/state/quotas.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {

void ActivityMonitor::OnClient(const KeyValueReader& tables, ClientId client, std::string_view host,
                               const std::string& address) {
  if (host.empty() && !HostOf(tables, client).empty()) return;
  const std::string name = host.empty() ? SplitAddress(address).first : std::string(host);
  absl::MutexLock lock(&mutex_);
  hosts_[client] = name.substr(0, kMaxHostNameBytes);
}

void ActivityMonitor::OnTail(const KeyValueReader& tables, ClientId client,
                             const v1::Attributes& file, const absl::Status& result) {
  if (result.ok()) {
    absl::MutexLock lock(&mutex_);
    logs_[InodeId(file.inode())] = LogIdOf(file);
    window_.ClearRefusal(LogIdOf(file));
  } else if (HasReason(result, v1::QUOTA_EXCEEDED) || HasReason(result, v1::NO_SPACE)) {
    const std::string host = HostOf(tables, client);
    absl::MutexLock lock(&mutex_);
    window_.AddRefusal(LogIdOf(file), host, ReasonOf(result), clock_.Monotonic());
  }
}

void ActivityMonitor::OnCreateRefused(const KeyValueReader& tables, InodeId directory) {
  const absl::StatusOr<v1::InodeRecord> record = GetInode(tables, directory);
  if (!record.ok()) return;  // it has been removed since
  absl::MutexLock lock(&mutex_);
  refused_creates_.OnRefused(QuotaBelow(*record), clock_.Monotonic());
}

std::vector<uint64_t> ActivityMonitor::QuotasRefusingFiles() {
  absl::MutexLock lock(&mutex_);
  return refused_creates_.RecentlyRefusing(clock_.Monotonic());
}

void ActivityMonitor::OnHeartbeat(const KeyValueReader& tables,
                                  const v1::HeartbeatRequest& heartbeat) {
  for (const v1::AppendReport::Row& row : heartbeat.appends().rows()) {
    const InodeId log = LogOf(tables, InodeId(row.inode()));
    const std::string host = HostOf(tables, ClientId(row.client_id()));
    absl::MutexLock lock(&mutex_);
    window_.AddBytes(log, host, row.bytes(), clock_.Monotonic());
  }
}

absl::StatusOr<v1::Activity> ActivityMonitor::Report(const KeyValueReader& tables,
                                                     const v1::ListServersResponse& servers) {
  v1::Activity activity;
  {
    absl::MutexLock lock(&mutex_);
    activity = window_.Rank(clock_.Monotonic());
  }
  for (const v1::ServerInfo& server : servers.servers())
    if (!server.alive()) activity.add_unreported_servers(server.address());
  // A log that is newer than the caller's snapshot would pass for a purged one.
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t next_inode, GetNumber(tables, layout::kNextInodeKey));
  for (int i = activity.logs_size() - 1; i >= 0; --i)
    if (activity.logs(i).log_id() >= next_inode) activity.mutable_logs()->DeleteSubrange(i, 1);
  APPENDFS_RETURN_IF_ERROR(paths_.FillPaths(tables, activity));
  return activity;
}

InodeId ActivityMonitor::LogOf(const KeyValueReader& tables, InodeId file) {
  if (!file) return file;
  {
    absl::MutexLock lock(&mutex_);
    if (const InodeId* log = logs_.Find(file)) return *log;
  }
  const absl::StatusOr<v1::InodeRecord> record = GetInodeOrTrashed(tables, file);
  if (!record.ok()) return file;
  absl::MutexLock lock(&mutex_);
  return logs_[file] = LogIdOf(record->attributes());
}

std::string ActivityMonitor::HostOf(const KeyValueReader& tables, ClientId client) {
  if (!client) return "";
  {
    absl::MutexLock lock(&mutex_);
    if (const std::string* host = hosts_.Find(client)) return *host;
  }
  const auto session =
      GetRecord<v1::SessionRecord>(tables, Table::kSessions, layout::IdKey(client));
  if (!session.ok() || !*session) return "";
  absl::MutexLock lock(&mutex_);
  std::string& host = hosts_[client];
  if (host.empty()) host = HostInDescription((*session)->description());
  return host;
}

}  // namespace appendfs
