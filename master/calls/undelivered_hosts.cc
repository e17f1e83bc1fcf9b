#include "master/calls/undelivered_hosts.h"

#include <algorithm>
#include <string>
#include <utility>

#include "master/auth/identities.h"
#include "master/calls/read_as.h"
#include "master/state/identity_table.h"
#include "master/state/paths.h"

namespace appendfs {
namespace {

constexpr size_t kMaxUndeliveredHosts = 1000;  // each costs every search a few rows

bool IsPathWithin(const std::string& path, const std::string& directory) {
  return (path + "/").starts_with(directory + "/");
}

}  // namespace

void AddUndeliveredHosts(const LeaderContext& context, const KeyValueReader& tables,
                         v1::PlanSearchResponse& plan) {
  const auto add = [&](const std::string& name, v1::UndeliveredHost::Cause cause, InodeId directory,
                       uint64_t since_ns) {
    plan.set_has_more_hosts(std::cmp_equal(plan.hosts_size(), kMaxUndeliveredHosts));
    if (plan.has_more_hosts()) return;
    const absl::StatusOr<std::string> path = PathOfDirectory(tables, directory);
    if (!path.ok()) return;  // no search covers a directory that was removed
    v1::UndeliveredHost& host = *plan.add_hosts();
    host.set_name(name);
    host.set_cause(cause);
    host.set_since_ns(since_ns);
    host.set_directory(directory.value());
    host.set_path(*path);
  };
  if (context.identities != nullptr)
    for (const RefusedHosts::Host& host : context.identities->ListRefusedHosts())
      add(host.name, v1::UndeliveredHost::REFUSED, host.directory, 0);
  for (const ClientId client : context.sessions.ListUndelivered(SIZE_MAX)) {
    if (plan.has_more_hosts()) break;
    const auto [state, report] = context.sessions.DeliveryOf(client);
    if (state != v1::SessionInfo::SILENT && state != v1::SessionInfo::STUCK) continue;
    const auto identities = ReadIdentities(tables, {context.sessions.IdentityOf(client)});
    const v1::IdentityRecord identity = identities.ok() && !identities->empty()
                                            ? identities->begin()->second
                                            : v1::IdentityRecord();
    add(report.host(),
        state == v1::SessionInfo::SILENT ? v1::UndeliveredHost::SILENT : v1::UndeliveredHost::STUCK,
        identity.has_export_() ? InodeId(identity.export_().directory()) : kRootInode,
        report.waiting_since_ns() != 0 ? report.waiting_since_ns() : report.heard_ns());
  }
}

void LimitHostsToGuest(const KeyValueReader& tables, const v1::Export& guest,
                       v1::PlanSearchResponse& plan) {
  if (plan.hosts().empty()) return;
  const absl::StatusOr<std::string> root = PathOfDirectory(tables, InodeId(guest.directory()));
  for (v1::UndeliveredHost& host : std::exchange(*plan.mutable_hosts(), {})) {
    if (!root.ok()) break;
    if (IsPathWithin(*root, host.path())) {
      host.set_directory(guest.directory());
      host.clear_path();
    } else if (IsPathWithin(host.path(), *root) &&
               CheckModes(guest, tables, InodeId(host.directory()), kMaySearch).ok()) {
      host.mutable_path()->erase(0, root->size());
    } else {
      continue;
    }
    *plan.add_hosts() = std::move(host);
  }
}

}  // namespace appendfs
