#include "master/monitoring/pages/server_pages.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <string>
#include <vector>

#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"
#include "common/web/template.h"
#include "master/monitoring/pages/card_table.h"

namespace appendfs {
namespace {

double UsedShare(uint64_t all, uint64_t free) {
  if (all == 0) return 0;
  return static_cast<double>(all - std::min(all, free)) / static_cast<double>(all);
}

Html StateOf(const v1::ServerInfo& server) {
  if (server.maintenance_left_ms() > 0)
    return HtmlOf("<i class=\"odd\">"_html,
                  server.alive() ? "in maintenance" : "down, in maintenance",
                  "</i> <small>for "_html,
                  DurationToString(server.maintenance_left_ms() / 1000 * 1000), "</small>"_html);
  if (!server.alive()) return HtmlOf("<i class=\"critical\">down</i>"_html);
  if (!server.unreachable().empty()) return HtmlOf("<i class=\"critical\">unreachable</i>"_html);
  if (!server.slow().empty()) return HtmlOf("<i class=\"odd\">slow</i>"_html);
  if (server.draining()) return HtmlOf("<i class=\"odd\">draining</i>"_html);
  return HtmlOf("<i class=\"ok\">alive</i>"_html);
}

Html Free(uint64_t all, uint64_t free) {
  return HtmlOf(FillBar(all, free), " used, "_html, BytesToString(free), " free"_html);
}

void AddServer(const v1::ServerInfo& server, CardTable& table) {
  const v1::ServerPressure& pressure = server.pressure();
  const auto measured = [has_data = server.alive() && server.has_pressure()](
                            const std::string& value) { return HtmlOf(has_data ? value : "–"); };
  table.Row({HtmlOf("<a href=\"server?id="_html, server.server_id(), "\">"_html, server.server_id(),
                    "</a> <small>"_html, server.address(), "</small>"_html),
             StateOf(server), Free(server.capacity_bytes(), server.available_bytes()),
             HtmlOf(FormatCount(server.chunks())),
             measured(FormatByteRate(static_cast<double>(pressure.append_byte_rate()))),
             measured(pressure.sync_ms() > 0 ? FormatMilliseconds(pressure.sync_ms()) : "–"),
             measured(FormatPercent(pressure.cpu())),
             measured(FormatPercent(
                 UsedShare(pressure.memory_bytes(), pressure.memory_available_bytes()))),
             measured(FormatPercent(pressure.disk_busy()))},
            server.alive() ? ""_html : "class=\"away\""_html);
}

// Returns the failure domain above the host: "rack=r1" for "rack=r1,host=h7".
std::string RackOf(const v1::ServerInfo& server) {
  const size_t comma = server.domain().rfind(',');
  return comma == std::string::npos ? "" : server.domain().substr(0, comma);
}

Html DescribeRack(const std::string& rack, const std::vector<const v1::ServerInfo*>& servers) {
  uint64_t alive = 0, free = 0;
  for (const v1::ServerInfo* server : servers) {
    alive += server->alive();
    if (server->alive()) free += server->available_bytes();
  }
  std::string name = rack.empty() ? "no rack" : rack;
  std::replace(name.begin(), name.end(), '=', ' ');
  return HtmlOf("<b>"_html, name, "</b> <small>"_html, alive, " of "_html,
                Counted(servers.size(), "server"), " alive, "_html, BytesToString(free),
                " free</small>"_html);
}

Html DiskState(const v1::ServerInfo& server, const v1::DiskInfo& disk) {
  if (!disk.failure().empty())
    return HtmlOf("<i class=\"critical\">failed</i> "_html, disk.failure());
  if (disk.draining()) return HtmlOf("<i class=\"odd\">draining</i> "_html, disk.obstacle());
  if (!server.alive()) return HtmlOf("–");
  return HtmlOf("<i class=\"ok\">in use</i>"_html);
}

}  // namespace

Html FillBar(uint64_t all, uint64_t free) {
  const double used = UsedShare(all, free);
  return HtmlOf("<meter min=\"0\" max=\"100\" low=\"75\" high=\"90\" optimum=\"0\" value=\""_html,
                static_cast<uint64_t>(std::llround(100 * used)), "\" aria-label=\"used\">"_html,
                FormatPercent(used), "</meter>"_html);
}

Html RenderServers(const v1::ListServersResponse& servers) {
  CardTable table("Chunkservers"_html, {{"Server"_html, true},
                                        {"State"_html, true},
                                        {"Disks"_html, true},
                                        {"Replicas"_html},
                                        {"Appended"_html},
                                        {"Sync"_html},
                                        {"CPU"_html},
                                        {"Memory"_html},
                                        {"Disk busy"_html}});
  std::map<std::string, std::vector<const v1::ServerInfo*>> racks;
  for (const v1::ServerInfo& server : servers.servers()) racks[RackOf(server)].push_back(&server);
  for (const auto& [rack, members] : racks) {
    if (racks.size() > 1) table.Line(DescribeRack(rack, members), "class=\"rack\""_html);
    for (const v1::ServerInfo* server : members) AddServer(*server, table);
  }
  return table.Done(HtmlOf("No chunkserver has registered yet."_html));
}

Html ServerPage(const v1::ServerInfo& server, uint64_t now_ns) {
  Html html;
  html << "<h1>Chunkserver "_html << server.server_id() << " <small>"_html << server.address()
       << "</small></h1><p>"_html << StateOf(server) << ", last heartbeat "_html
       << FormatAge(0, server.heartbeat_age_ms() * 1'000'000);
  if (!server.domain().empty()) html << ", failure domain "_html << server.domain();
  html << "</p>"_html;
  if (!server.unreachable().empty()) html << "<p>"_html << server.unreachable() << "</p>"_html;
  CardTable disks("Disks"_html, {{"Directory"_html, true},
                                 {"State"_html, true},
                                 {"Space"_html, true},
                                 {"Replicas"_html},
                                 {"Verified since"_html}});
  for (const v1::DiskInfo& disk : server.disks())
    disks.Row(
        {HtmlOf("<bdi>"_html, disk.directory(), "</bdi>"_html), DiskState(server, disk),
         Free(disk.capacity_bytes(), disk.available_bytes()), HtmlOf(FormatCount(disk.chunks())),
         HtmlOf(disk.scrub().checked_ns() == 0 ? "not yet"
                                               : FormatAge(disk.scrub().checked_ns(), now_ns))});
  html << "<section><h2>Disks</h2>"_html << disks.Done(HtmlOf("No disks reported yet."_html))
       << "</section>"_html;
  if (server.alive() && server.has_pressure()) {
    const v1::ServerPressure& now = server.pressure();
    CardTable machine("Machine"_html, {{"Appends"_html},
                                       {"Longest sync"_html},
                                       {"CPU"_html},
                                       {"Memory free"_html},
                                       {"Disk reads"_html},
                                       {"Disk writes"_html},
                                       {"Network in"_html},
                                       {"Network out"_html}});
    const auto rate = [](uint64_t bytes) {
      return HtmlOf(FormatByteRate(static_cast<double>(bytes)));
    };
    machine.Row({HtmlOf(FormatRate(now.append_rate())),
                 HtmlOf(FormatMilliseconds(now.longest_sync_ms())),
                 HtmlOf(FormatPercent(now.cpu()), " of "_html, Counted(now.cores(), "core")),
                 HtmlOf(BytesToString(now.memory_available_bytes())), rate(now.disk_read_rate()),
                 rate(now.disk_write_rate()), rate(now.network_receive_rate()),
                 rate(now.network_send_rate())});
    html << "<section><h2>Current load</h2>"_html << machine.Done(Html()) << "</section>"_html;
  }
  return RenderPage({.title = StrCat("chunkserver ", server.server_id()), .auto_refresh = true},
                    html);
}

}  // namespace appendfs
