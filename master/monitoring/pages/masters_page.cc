#include "master/monitoring/pages/masters_page.h"

#include <algorithm>
#include <cstdlib>
#include <string>

#include "common/util/units.h"
#include "common/web/template.h"
#include "master/monitoring/masters_health.h"
#include "master/monitoring/pages/card_table.h"

namespace appendfs {
namespace {

Html LinkTo(const v1::MasterState& master, int http_distance) {
  const std::string& address = master.member().address();
  if (http_distance == 0) return HtmlOf(address);
  const size_t colon = address.rfind(':');
  const int port = std::atoi(address.c_str() + colon + 1) + http_distance;
  return HtmlOf("<a href=\"http://"_html, address.substr(0, colon), ":"_html,
                static_cast<uint64_t>(port), "/\">"_html, address, "</a>"_html);
}

// `known` is false if the master that produced the list cannot know this master's state.
Html RoleOf(const v1::MasterState& master, bool known) {
  if (master.leads()) return HtmlOf("<i class=\"ok\">leader</i>"_html);
  if (master.rolled_back()) return HtmlOf("<i class=\"critical\">refused</i>"_html);
  if (!known) return HtmlOf("–");
  if (!master.reachable()) return HtmlOf("<i class=\"critical\">down</i>"_html);
  if (!master.member().votes()) return HtmlOf("<i class=\"odd\">learner</i>"_html);
  return HtmlOf("<i class=\"ok\">follower</i>"_html);
}

}  // namespace

Html RenderMasters(const v1::ListMastersResponse& masters, int http_distance) {
  CardTable table("Masters"_html, {{"Master"_html, true},
                                   {"State"_html},
                                   {"Entries behind"_html},
                                   {"Log sync"_html},
                                   {"Version"_html}});
  // A follower is in contact only with the leader. Without a leader, all masters contact each
  // other.
  const bool follows = std::ranges::any_of(masters.masters(), [&](const v1::MasterState& one) {
    return one.leads() && one.member().member_id() != masters.self();
  });
  for (const v1::MasterState& master : masters.masters()) {
    const bool known = !follows || master.member().member_id() == masters.self();
    table.Row({LinkTo(master, http_distance), RoleOf(master, known),
               HtmlOf(master.reachable() ? FormatCount(master.behind()) : "–"),
               HtmlOf(master.sync_us() > 0 &&
                              (master.reachable() || master.member().member_id() == masters.self())
                          ? FormatMilliseconds(static_cast<double>(master.sync_us()) / 1000)
                          : "–"),
               HtmlOf(master.program_version())},
              master.reachable() || !known ? ""_html : "class=\"away\""_html);
  }
  return table.Done(HtmlOf("This is a standalone master."_html));
}

Html FollowerPage(const v1::ListMastersResponse& masters, int http_distance) {
  const v1::MasterState* leader = nullptr;
  for (const v1::MasterState& master : masters.masters())
    if (master.leads()) leader = &master;
  Html html;
  if (leader)
    html << "<h1>This master is a follower</h1><p class=\"about\">"
            "The web console is on the leader, "_html
         << LinkTo(*leader, http_distance) << ".</p>"_html;
  else
    html << "<h1>No leader</h1><p class=\"about\">A quorum (majority) of the masters is needed. "
            "Open files keep working.</p>"_html;
  html << "<section><h2>Masters</h2>"_html << RenderMasters(masters, http_distance)
       << "</section>"_html;
  return RenderPage({.title = "standby", .menu_item = MenuItem::kCluster, .auto_refresh = true},
                    html);
}

}  // namespace appendfs
