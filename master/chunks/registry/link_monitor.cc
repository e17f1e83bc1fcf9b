#include "master/chunks/registry/link_monitor.h"

#include <algorithm>
#include <utility>

#include "common/str_cat.h"
#include "common/util/plural.h"
#include "master/base/problems.h"

namespace appendfs {
namespace {

constexpr Duration kLinkUpdateInterval = std::chrono::milliseconds(100);
constexpr size_t kMaxLinkProblems = 10;

}  // namespace

void LinkMonitor::OnRegistered(ServerId server) {
  table_.Forget(server);
  UpdateServers(cluster_.Now());
}

void LinkMonitor::OnHeartbeat(const v1::HeartbeatRequest& request,
                              v1::HeartbeatResponse& response) {
  const ServerId id(request.server_id());
  const Duration now = cluster_.Now();
  for (const v1::PeerProbe& probe : request.probes())
    table_.OnProbe(id, ServerId(probe.server_id()), probe.responded(), now);
  for (ServerId peer : table_.TakeProbes(id, now))
    *response.add_probe() = cluster_.servers.AddressOf(peer);
}

void LinkMonitor::OnLagging(ServerId primary, ServerId replica) {
  const Duration now = cluster_.Now();
  table_.OnLagging(primary, replica, now);
  UpdateServers(now);
  // A primary that has lost several replicas is the likelier cause than each of them.
  const ServerState::Links& links = cluster_.servers.Find(primary)->links;
  if (links.is_isolated())
    for (ServerId accused : links.cut_from) cluster_.servers.ClearSuspicion(accused);
}

v1::ReportLinkResponse LinkMonitor::OnClientReport(const v1::ReportLinkRequest& report,
                                                   const std::string& host) {
  v1::ReportLinkResponse response;
  for (const ServerState& server : cluster_.servers.all()) {
    if (!server.alive || server.address != report.address()) continue;
    table_.OnClientReport(host, server.id, report.responds(), cluster_.Now());
    response.set_keep_probing(!report.responds());
  }
  return response;
}

void LinkMonitor::OnTick(Duration now) {
  if (now < next_update_) return;
  next_update_ = now + kLinkUpdateInterval;
  table_.Expire(now);
  UpdateServers(now);
  EmitChanges(now);
}

void LinkMonitor::UpdateServers(Duration now) {
  absl::btree_map<ServerId, ServerState::Links> all = table_.Summarize(now);
  std::vector<ServerId> before = std::exchange(noted_, {}), changed;
  for (const auto& [id, links] : all) noted_.push_back(id);
  for (ServerId id : before) all.try_emplace(id);
  for (auto& [id, links] : all) {
    if (cluster_.servers.Find(id)->links.cut_from != links.cut_from) changed.push_back(id);
    cluster_.servers.SetLinks(id, std::move(links));
  }
  for (ServerId id : changed) recovery_driver_.OnLinksChanged(*cluster_.servers.Find(id));
}

std::string LinkMonitor::DescribeLink(const LinkTable::Broken& link) const {
  return StrCat(
      "the link between ",
      link.from ? Describe(*cluster_.servers.Find(link.from)) : StrCat("host ", link.host), " and ",
      Describe(*cluster_.servers.Find(link.to)));
}

void LinkMonitor::EmitChanges(Duration now) {
  const std::vector<LinkTable::Broken> before = std::exchange(broken_, table_.ListBroken(now));
  for (const LinkTable::Broken& link : broken_)
    if (!std::ranges::binary_search(before, link))
      cluster_.events().Emit({"link-broken", ClusterEvent::Level::kWarning,
                              StrCat(DescribeLink(link), " is broken"), link.to});
  for (const LinkTable::Broken& link : before)
    if (!std::ranges::binary_search(broken_, link))
      cluster_.events().Emit({"link-restored", ClusterEvent::Level::kInfo,
                              StrCat(DescribeLink(link), " is no longer reported as broken"),
                              link.to});
}

void LinkMonitor::AddProblems(v1::GetStatusResponse& status) const {
  for (size_t i = 0; i < std::min(broken_.size(), kMaxLinkProblems); ++i)
    problems::Add(status, problems::kLinkBroken,
                  StrCat(DescribeLink(broken_[i]),
                         " is broken, although both are running: check the firewalls and routes "
                         "between them"),
                  broken_[i].to);
  if (broken_.size() > kMaxLinkProblems)
    problems::Add(
        status, problems::kLinkBroken,
        StrCat(Counted(broken_.size() - kMaxLinkProblems, "more link is", "more links are"),
               " broken: 'appendfs admin events --kind link-broken' lists them"));
}

}  // namespace appendfs
