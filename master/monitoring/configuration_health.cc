#include "master/monitoring/configuration_health.h"

#include <algorithm>
#include <map>
#include <utility>

#include "absl/strings/str_join.h"
#include "common/str_cat.h"
#include "common/util/failure_domain.h"
#include "master/base/problems.h"
#include "master/monitoring/masters_health.h"

namespace appendfs {
namespace {

constexpr size_t kMaxNamedPerValue = 4;

// The addresses of the servers that have each value of one setting.
using ServersByValue = std::map<std::string, std::vector<std::string>>;

// Names the servers of every value, because the leader or the majority may be the wrong side.
std::string DescribeValues(const ServersByValue& values) {
  std::vector<std::string> parts;
  for (auto [value, servers] : values) {
    const size_t more = servers.size() - std::min(servers.size(), kMaxNamedPerValue);
    servers.resize(servers.size() - more);
    parts.push_back(StrCat(value.empty() ? "not set" : value, " on ", absl::StrJoin(servers, ", "),
                           more == 0 ? "" : StrCat(" and ", more, " more")));
  }
  return StrCat("(", absl::StrJoin(parts, "; "), ")");
}

}  // namespace

std::vector<v1::Problem> FindMasterDisagreements(
    const v1::ListMastersResponse& list,
    const std::function<bool(const std::string& flag)>& is_overridden) {
  std::vector<v1::Problem> found;
  const auto add = [&found](std::string text) {
    found.push_back(problems::Make(problems::kMastersDisagree, std::move(text)));
  };
  std::map<std::string, ServersByValue> flags, archive_lines;
  ServersByValue archive_flag;
  for (const v1::MasterState& master : list.masters()) {
    if (IsDown(master) || !master.has_configuration()) continue;
    const v1::MasterConfiguration& own = master.configuration();
    const std::string& address = master.member().address();
    for (const auto& flag : own.flags()) flags[flag.name()][flag.text()].push_back(address);
    for (const auto& line : own.archive())
      archive_lines[line.name()][line.text()].push_back(address);
    const bool is_broken = !own.archive_error().empty();
    archive_flag[is_broken || !own.archive().empty() ? "set" : ""].push_back(address);
    // The archiver reports the leader's own file.
    if (is_broken && !master.leads())
      add(StrCat("master ", address, " could not use the archive after a failover (",
                 own.archive_error(), "): correct its archive file; that needs no restart"));
  }
  if (archive_flag.size() > 1)
    add(StrCat("the masters disagree on --archive ", DescribeValues(archive_flag),
               ", and under a leader without it uploads stop and cold data cannot be read: copy "
               "the archive file to those masters, and restart them with --archive"));
  for (const auto& [name, values] : archive_lines)
    if (values.size() > 1)
      add(StrCat("the masters disagree on '", name, "' in the archive file ",
                 DescribeValues(values),
                 ", so a failover would change it: give all of them the same line; that needs no "
                 "restart"));
  for (const auto& [key, values] : flags)
    if (const std::string name = key.substr(0, key.find(' '));
        values.size() > 1 && !is_overridden(name))
      add(StrCat("the masters disagree on --", name, " ", DescribeValues(values),
                 ", so a failover would change it: restart those with the wrong value with the "
                 "right one, one at a time"));
  return found;
}

std::vector<v1::Problem> FindDomainDisagreements(const v1::ListServersResponse& list) {
  ServersByValue levels;
  for (const v1::ServerInfo& server : list.servers()) {
    absl::StatusOr<std::vector<std::string>> parts = ParseDomain(server.domain());
    // A draining server gets no new replicas, so its domain no longer matters.
    if (!server.alive() || server.draining() || !parts.ok()) continue;
    for (std::string& part : *parts) part.resize(part.find('='));
    levels[absl::StrJoin(*parts, ",")].push_back(server.address());
  }
  if (levels.size() < 2) return {};
  return {problems::Make(
      problems::kDomainsDisagree,
      StrCat("the chunkservers disagree on the levels of --domain ", DescribeValues(levels),
             ", so replicas may share a failure domain unnoticed: restart those with the wrong "
             "levels with the right --domain, one at a time"))};
}

}  // namespace appendfs
