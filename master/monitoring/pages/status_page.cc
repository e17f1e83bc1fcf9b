#include "master/monitoring/pages/status_page.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "common/util/units.h"
#include "common/web/template.h"
#include "master/monitoring/pages/chart.h"
#include "master/monitoring/pages/masters_page.h"
#include "master/monitoring/pages/server_pages.h"

namespace appendfs {
namespace {

constexpr int kMaxReasons = 8;  // health problems shown in full; the rest are only counted

// Renders quoted commands, as in "…: 'appendfs admin repair' shows them", as <code> for easy
// copying.
Html WithCommands(std::string_view text) {
  constexpr std::string_view kQuoted = "'appendfs ";
  Html html;
  while (true) {
    const size_t begin = text.find(kQuoted);
    const size_t end = begin == text.npos ? begin : text.find('\'', begin + 1);
    if (end == text.npos) return html << text;
    html << text.substr(0, begin) << "<code>"_html << text.substr(begin + 1, end - begin - 1)
         << "</code>"_html;
    text.remove_prefix(end + 1);
  }
}

Html Health(const v1::GetStatusResponse& status) {
  Html html;
  html << "<section class=\"health "_html << status.health() << "\"><h1 id=\"health\">"_html
       << status.health() << "</h1><ul>"_html;
  for (int i = 0; i < std::min(status.reasons_size(), kMaxReasons); ++i)
    html << "<li>"_html << WithCommands(status.reasons(i)) << "</li>"_html;
  if (status.reasons_size() > kMaxReasons)
    html << "<li>and "_html << static_cast<uint64_t>(status.reasons_size() - kMaxReasons)
         << " more: <code>appendfs admin status</code></li>"_html;
  if (status.reasons().empty()) html << "<li>All chunks have three good replicas.</li>"_html;
  return html << "</ul></section>"_html;
}

Html Tile(std::string_view name, const Html& value, const Html& more) {
  return HtmlOf("<div><h2>"_html, name, "</h2><strong>"_html, value, "</strong><p>"_html, more,
                "</p></div>"_html);
}

// Returns how long the free space lasts at the last hour's write rate. Returns an empty string if
// there are too few samples, or if it lasts more than two years.
std::string TimeUntilFull(const StatusView& view, uint64_t free) {
  constexpr size_t kMinSamples = 20;  // the estimate needs ten minutes of 30-second samples
  constexpr double kMaxMs = 2.0 * 365 * 86'400'000;
  double bytes = 0;
  for (const RateHistory::Sample& sample : view.rates) bytes += sample.append_bytes;
  if (view.rates.size() < kMinSamples || bytes <= 0) return "";
  const double ms =
      1000 * static_cast<double>(free) / (bytes / static_cast<double>(view.rates.size()));
  const uint64_t unit_ms = ms < 86'400'000 ? 60'000 : 86'400'000;  // it is only an estimate
  return ms > kMaxMs ? "" : DurationToString(static_cast<uint64_t>(ms) / unit_ms * unit_ms);
}

Html FreeSpaceTile(const StatusView& view) {
  const uint64_t usable = view.status.usable_available_bytes();
  const uint64_t capacity = view.status.usable_capacity_bytes();
  if (capacity == 0)
    return Tile("Free space", HtmlOf("–"), HtmlOf("too few chunkservers are alive"));
  Html more = HtmlOf(
      "for files, of "_html, BytesToString(capacity), "</p><p>"_html, FillBar(capacity, usable),
      " used</p><p>raw: "_html, BytesToString(view.status.available_bytes()), " free of "_html,
      BytesToString(view.status.capacity_bytes()), "; data is stored three times"_html);
  if (const std::string lasts = TimeUntilFull(view, usable); !lasts.empty())
    more << "</p><p>full in "_html << lasts << " at the last hour's rate"_html;
  return Tile("Free space", HtmlOf(BytesToString(usable)), more);
}

Html ArchiveTiles(const v1::ArchiveStatus& archive) {
  Html restorable = HtmlOf("no catalogue from this leader"_html);
  if (archive.data_ns() != 0)
    restorable = HtmlOf(
        "restorable up to "_html, FormatTimestamp(archive.data_ns()),
        archive.usage().accepted_chunks() > 0 ? ", except for accepted losses"_html : ""_html);
  else if (archive.restorable_ns() != 0)
    restorable = HtmlOf(archive.rules() == 0 ? "metadata, without file data, as of "_html
                                             : "file data is incomplete; metadata as of "_html,
                        FormatTimestamp(archive.restorable_ns()));
  Html html = Tile("Archive", HtmlOf(archive.behind() ? "behind" : archive.state()), restorable);
  if (!archive.has_usage()) return html;
  const v1::ArchiveUsage& usage = archive.usage();
  Html others = HtmlOf(BytesToString(usage.archived_bytes()), " archived, "_html,
                       BytesToString(usage.local_bytes()), " only local"_html);
  if (usage.pending_bytes() > 0)
    others << HtmlOf(", "_html, BytesToString(usage.pending_bytes()), " to upload"_html);
  if (usage.recalling_bytes() > 0)
    others << HtmlOf(", "_html, BytesToString(usage.recalling_bytes()), " to recall"_html);
  return html << Tile("Cold data", HtmlOf(BytesToString(usage.cold_bytes())), others);
}

Html Tiles(const StatusView& view) {
  const v1::GetStatusResponse& status = view.status;
  Html html;
  html << "<section class=\"tiles\">"_html << FreeSpaceTile(view);
  html << Tile("Files", HtmlOf(FormatCount(status.inodes())), HtmlOf("files and directories"_html));
  html << Tile("Clients", HtmlOf(FormatCount(status.sessions())), HtmlOf("connected"_html));
  const auto copied = static_cast<double>(status.repair_byte_rate());
  html << Tile("Chunks", HtmlOf(FormatCount(status.chunks())),
               copied > 0 ? HtmlOf("re-replicating "_html, FormatByteRate(copied))
                          : HtmlOf(FormatCount(status.open_chunks()), " open"_html));
  if (const v1::ExpiryStatus& expiry = status.expiry(); expiry.rules() != 0)
    html << Tile("Expiry", HtmlOf(FormatCount(expiry.rules())),
                 HtmlOf(expiry.rules() == 1 ? "rule; "_html : "rules; "_html,
                        BytesToString(expiry.bytes_by_age() + expiry.bytes_by_size()),
                        " removed by this leader"_html));
  if (const v1::RotationStatus& rotation = status.rotation(); rotation.rules() != 0)
    html << Tile("Rotation", HtmlOf(FormatCount(rotation.rules())),
                 HtmlOf(rotation.rules() == 1 ? "rule; "_html : "rules; "_html,
                        FormatCount(rotation.rotations()), " rotated by this leader"_html));
  if (status.has_archive()) html << ArchiveTiles(status.archive());
  return html << "</section>"_html;
}

template <class Value>
Chart ChartOf(const StatusView& view, std::string_view title, std::string (*show)(double),
              Value&& value) {
  Chart chart{title, {}, RateHistory::kSteps, show};
  for (const RateHistory::Sample& rate : view.rates) chart.values.push_back(value(rate));
  return chart;
}

Html Charts(const StatusView& view) {
  using Sample = RateHistory::Sample;
  Html html;
  return html << "<section><h2>The last hour</h2><div class=\"charts\">"_html
              << Draw(ChartOf(view, "Appends", FormatRate,
                              [](const Sample& s) { return s.appends; }))
              << Draw(ChartOf(view, "Appended", FormatByteRate,
                              [](const Sample& s) { return s.append_bytes; }))
              << Draw(ChartOf(view, "Sync latency (slowest server)", FormatMilliseconds,
                              [](const Sample& s) { return s.sync_ms; }))
              << Draw(ChartOf(view, "CPU (busiest server)", FormatPercent,
                              [](const Sample& s) { return s.cpu; }))
              << "</div></section>"_html;
}

Html Servers(const StatusView& view) {
  return HtmlOf("<section><h2>Chunkservers <small><span id=\"alive\">"_html,
                uint64_t{view.status.servers_alive()}, "</span> of "_html,
                uint64_t{view.status.servers_known()}, " alive</small></h2>"_html,
                RenderServers(view.servers), "</section>"_html);
}

Html Masters(const StatusView& view) {
  if (view.masters.masters().empty()) return {};
  return HtmlOf("<section><h2>Masters</h2>"_html, RenderMasters(view.masters, view.http_distance),
                "</section>"_html);
}

Markup ClassOf(v1::Event::Level level) {
  switch (level) {
    case v1::Event::WARNING: return "<li class=\"warning\">"_html;
    case v1::Event::ERROR: return "<li class=\"error\">"_html;
    default: return "<li>"_html;
  }
}

Html Events(const StatusView& view) {
  Html html;
  html << "<section><h2>Events</h2><ol class=\"events\">"_html;
  for (int i = view.events.events_size() - 1; i >= 0; --i) {
    const v1::Event& event = view.events.events(i);
    html << ClassOf(event.level()) << "<time title=\""_html << FormatTimestamp(event.time_ns())
         << "\">"_html << FormatAge(event.time_ns(), view.now_ns) << "</time><code>"_html
         << event.kind() << "</code><span>"_html << event.text() << "</span></li>"_html;
  }
  return html << "</ol></section>"_html;
}

}  // namespace

Html StatusPage(const StatusView& view) {
  Html html;
  html << Health(view.status) << Tiles(view) << Charts(view) << Servers(view) << Masters(view)
       << Events(view) << "<footer>Cluster "_html << view.status.cluster_uuid()
       << ", master up since "_html
       << FormatTimestamp(view.now_ns - view.status.uptime_ms() * 1'000'000) << "</footer>"_html;
  return RenderPage({view.status.health(), MenuItem::kCluster, /*auto_refresh=*/true}, html);
}

}  // namespace appendfs
