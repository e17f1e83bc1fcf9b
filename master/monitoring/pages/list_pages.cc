#include "master/monitoring/pages/list_pages.h"

#include <algorithm>

#include "absl/strings/str_join.h"
#include "common/activity_text.h"
#include "common/rule_pattern.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/spool_text.h"
#include "common/util/units.h"
#include "common/web/template.h"
#include "master/monitoring/pages/card_table.h"
#include "master/monitoring/pages/files_page.h"
#include "master/monitoring/pages/server_pages.h"

namespace appendfs {
namespace {

// The maximum number of rows on the clients page. Short-lived commands count as clients too.
constexpr size_t kMaxClients = 500;

Html Heading1(Markup title, const Html& explanation) {
  return HtmlOf("<h1>"_html, title, "</h1><p class=\"about\">"_html, explanation, "</p>"_html);
}

Html UseOf(uint64_t used, uint64_t limit, std::string (*show)(uint64_t)) {
  if (limit == 0) return HtmlOf(show(used), " <small>no limit</small>"_html);
  return HtmlOf(FillBar(limit, limit - std::min(limit, used)), " "_html, show(used), " of "_html,
                show(limit));
}

Html RulePath(const std::string& path, const std::string& problem) {
  const auto pattern = ParseRulePattern(path);
  Html html = PathLink(pattern ? std::string(pattern->top) : path,
                       HtmlOf("<bdi>"_html, path, "</bdi>"_html));
  if (!problem.empty()) html << "<br><i class=\"odd\"><bdi>"_html << problem << "</bdi></i>"_html;
  return html;
}

Html RulePeriod(uint64_t seconds) {
  return HtmlOf(seconds == 0 ? "never" : DurationToString(seconds * 1000));
}
Html RuleSize(uint64_t bytes) { return HtmlOf(bytes == 0 ? "no limit" : BytesToString(bytes)); }
Html ExpirySize(const v1::ExpiryInfo& rule) {
  if (!rule.size_from().empty()) return HtmlOf(StrCat("that of ", rule.size_from()));
  if (rule.each_bytes() == 0) return RuleSize(rule.above_bytes());
  return HtmlOf(StrCat(
      BytesToString(rule.each_bytes()), " each",
      rule.at_limit_count() == 0 ? "" : StrCat(" (", rule.at_limit_count(), " at the limit)")));
}

std::string ShowSetting(const v1::Setting& setting, uint64_t value) {
  switch (setting.kind()) {
    case v1::Setting::MILLISECONDS: return DurationToString(value);
    case v1::Setting::BYTES: return BytesToString(value);
    case v1::Setting::BYTES_PER_SECOND: return BytesToString(value) + "/s";
    case v1::Setting::PERCENT: return StrCat(value, " %");
    case v1::Setting::WORD:
      if (value < static_cast<uint64_t>(setting.words_size()))
        return setting.words(static_cast<int>(value));
      [[fallthrough]];
    default: return StrCat(value);
  }
}

Html UndeliveredSection(const std::vector<ClientInfo>& clients, const v1::SpoolStatus& spools,
                        uint64_t now_ns) {
  CardTable table(
      "Undelivered lines"_html,
      {{"Host"_html, true}, {"State"_html}, {"Waiting"_html}, {"Oldest"_html}, {"Last seen"_html}});
  uint64_t shown = 0;
  for (const ClientInfo& client : clients) {
    if (!client.is_spool) continue;
    ++shown;
    const v1::SpoolReportRecord& report = client.spool.report;
    const uint64_t bytes = report.fill().bytes() + report.fill().refused_bytes();
    table.Row({HtmlOf("<bdi>"_html, report.host(), "</bdi> <small><bdi>"_html, client.description,
                      "</bdi></small>"_html),
               HtmlOf(SpoolStateText(client.spool.state)),
               HtmlOf(bytes == 0 ? "unknown" : BytesToString(bytes)),
               HtmlOf(bytes == 0 ? "unknown" : FormatAge(report.waiting_since_ns(), now_ns)),
               HtmlOf(FormatAge(0, static_cast<uint64_t>(client.idle_time.count())))});
  }
  if (shown == 0) return {};
  if (const uint64_t all = spools.waiting() + spools.stuck() + spools.silent(); all > shown)
    table.Line(HtmlOf("and "_html, FormatCount(all - shown),
                      " more: <code>appendfs admin sessions --undelivered</code>"_html));
  return HtmlOf("<h2>Undelivered lines</h2>"_html, table.Done(Html()), "<h2>Connected</h2>"_html);
}

}  // namespace

Html ClientsPage(std::vector<ClientInfo> clients, const v1::SpoolStatus& spools, uint64_t now_ns) {
  const Html undelivered = UndeliveredSection(clients, spools, now_ns);
  std::erase_if(clients, [](const ClientInfo& client) { return client.is_spool; });
  CardTable table(
      "Clients"_html,
      {{"Client"_html, true}, {"Open files"_html}, {"Connected"_html}, {"Last seen"_html}});
  const size_t shown = std::min(clients.size(), kMaxClients);
  for (auto client = clients.rbegin(); client != clients.rbegin() + static_cast<int>(shown);
       ++client)
    table.Row({HtmlOf(client->client.value(), " <bdi>"_html, client->description, "</bdi>"_html),
               HtmlOf(FormatCount(client->open_files)),
               HtmlOf(FormatAge(client->opened_ns, now_ns)),
               HtmlOf(FormatAge(0, static_cast<uint64_t>(client->idle_time.count())))});
  if (clients.size() > shown)
    table.Line(HtmlOf("and "_html, FormatCount(clients.size() - shown), " older ones"_html));
  return RenderPage({"clients", MenuItem::kClients, /*auto_refresh=*/true},
                    HtmlOf(Heading1("Clients"_html,
                                    HtmlOf("Connected mounts, commands and programs, newest first. "
                                           "The client IDs also appear in the logs."_html)),
                           undelivered, table.Done(HtmlOf("No clients are connected."_html))));
}

Html TopPage(const v1::Activity& activity) {
  const auto text = [](const std::string& name) {
    return HtmlOf("<bdi>"_html, name, "</bdi>"_html);
  };
  const auto rate = [](uint64_t bytes) {
    return HtmlOf(FormatByteRate(static_cast<double>(bytes)));
  };
  CardTable logs("Logs"_html,
                 {{"Log"_html, true}, {"Now"_html}, {"Total"_html}, {"Hosts"_html, true}});
  for (const v1::Activity::Log& log : activity.logs()) {
    Html name = text(LogNameText(log));
    if (!log.removed() && !log.path().empty()) name = PathLink(log.path(), name);
    if (const std::string state = LogStateText(log); !state.empty())
      name << " <i class=\"odd\">"_html << state << "</i>"_html;
    logs.Row(
        {name, rate(log.byte_rate()), HtmlOf(BytesToString(log.bytes())), text(LogHostsText(log))});
  }
  CardTable hosts("Hosts"_html, {{"Host"_html, true}, {"Now"_html}, {"Total"_html}});
  for (const v1::Activity::Host& host : activity.hosts())
    hosts.Row({text(host.name()), rate(host.byte_rate()), HtmlOf(BytesToString(host.bytes()))});

  Html main = Heading1("Top"_html, HtmlOf("The busiest logs and hosts of the last "_html,
                                          DurationToString(activity.window_ms() / 1000 * 1000),
                                          ". In a terminal: <code>appendfs admin top</code>"_html));
  const bool is_complete = activity.unreported_servers().empty();
  if (!is_complete)
    main << "<p><b class=\"odd\">"_html << UnreportedText(activity) << "</b></p>"_html;
  const Html none =
      HtmlOf(is_complete && activity.logs().empty() ? "No appends."_html : "None are known."_html);
  main << "<section class=\"top\"><h2>Logs</h2>"_html << logs.Done(none)
       << "</section><section class=\"top\"><h2>Hosts</h2>"_html << hosts.Done(none)
       << "</section>"_html;
  return RenderPage({"top", MenuItem::kTop, /*auto_refresh=*/true}, main);
}

Html QuotasPage(const v1::ListQuotasResponse& quotas) {
  CardTable table("Quotas"_html,
                  {{"Directory"_html, true}, {"Bytes"_html, true}, {"Files"_html, true}});
  for (const v1::QuotaInfo& quota : quotas.quotas())
    table.Row(
        {HtmlOf(PathLink(quota.path(), HtmlOf("<bdi>"_html, quota.path(), "</bdi>"_html)),
                quota.counting() ? " <i class=\"odd\">counting</i>"_html : ""_html),
         HtmlOf(UseOf(quota.used_bytes() + quota.growing_bytes(), quota.max_bytes(), BytesToString),
                quota.is_lower_bound() ? ", or more" : ""),
         UseOf(quota.used_files(), quota.max_files(), FormatCount)});
  return RenderPage(
      {"quotas", MenuItem::kQuotas, /*auto_refresh=*/true},
      HtmlOf(Heading1("Quotas"_html, HtmlOf("Directory limits. To set one: <code>appendfs quota "
                                            "set /web --bytes 500G</code>"_html)),
             table.Done(HtmlOf("No quotas are set."_html))));
}

Html RulesPage(const v1::ListRotationResponse& rotation, const v1::ListExpiryResponse& expiry) {
  CardTable rotating(
      "Rotation"_html,
      {{"Directory"_html, true}, {"Every"_html}, {"Above"_html}, {"Names"_html}, {"Logs"_html}});
  for (const v1::RotationInfo& rule : rotation.directories())
    rotating.Row({RulePath(rule.path(), rule.problem()), RulePeriod(rule.every_seconds()),
                  RuleSize(rule.above_bytes()),
                  HtmlOf("<bdi>"_html, absl::StrJoin(rule.match(), " "), "</bdi>"_html),
                  HtmlOf(FormatCount(rule.logs()))});
  CardTable expiring(
      "Expiry"_html,
      {{"Directory"_html, true}, {"After"_html}, {"Above"_html}, {"Files"_html}, {"Size"_html}});
  for (const v1::ExpiryInfo& rule : expiry.directories())
    expiring.Row({RulePath(rule.path(), rule.problem()), RulePeriod(rule.after_seconds()),
                  ExpirySize(rule), HtmlOf(FormatCount(rule.files())),
                  HtmlOf(rule.is_lower_bound() ? "at least " : "", BytesToString(rule.bytes()))});
  return RenderPage(
      {"rules", MenuItem::kRules, /*auto_refresh=*/true},
      HtmlOf(
          Heading1(
              "Rules"_html,
              HtmlOf(
                  "The nearest rule above a file applies. To set them: <code>appendfs rotate /web --every 1d</code> and <code>appendfs expire /web --after 30d</code>"_html)),
          "<h2>Rotation</h2>"_html, rotating.Done(HtmlOf("No logs are rotated."_html)),
          "<h2>Expiry</h2>"_html, expiring.Done(HtmlOf("No files expire."_html))));
}

Html TrashPage(const v1::ListTrashResponse& trash, uint64_t now_ns) {
  CardTable table("Trash"_html, {{"File"_html, true},
                                 {"Size"_html},
                                 {"Removed"_html},
                                 {"By"_html, true},
                                 {"Expires in"_html}});
  for (const v1::TrashedFile& file : trash.files()) {
    const uint64_t left_ns = file.until_ns() - std::min(file.until_ns(), now_ns);
    table.Row(
        {HtmlOf("<bdi>"_html, file.path(), "</bdi> <small>id "_html, file.inode(), "</small>"_html),
         HtmlOf(file.is_lower_bound() ? "at least " : "", BytesToString(file.bytes())),
         HtmlOf(FormatAge(file.deleted_ns(), now_ns)),
         HtmlOf("<bdi>"_html, file.deleted_by(), "</bdi>"_html),
         file.until_ns() == 0 ? HtmlOf("still open"_html)
                              : HtmlOf(DurationToString(left_ns / 1'000'000'000 * 1000))});
  }
  Html about;
  if (trash.keep_seconds() == 0)
    about << "Removed files are deleted immediately. To enable the trash: "
             "<code>appendfs trash keep 7d</code>"_html;
  else
    about << "Removed files are kept for "_html << DurationToString(trash.keep_seconds() * 1000)
          << ", and still use disk space. To restore one: "
             "<code>appendfs trash restore PATH</code>"_html;
  Html more;
  if (!trash.next().empty())
    more << "<nav class=\"more\"><a href=\"trash?after="_html << QueryValue(trash.next())
         << "\">more</a></nav>"_html;
  return RenderPage(
      {"trash", MenuItem::kTrash},
      HtmlOf(Heading1("Trash"_html, about), table.Done(HtmlOf("The trash is empty."_html)), more));
}

Html SettingsPage(const v1::ListSettingsResponse& settings) {
  CardTable table("Settings"_html, {{"Setting"_html, true}, {"Value"_html}, {"Default"_html}});
  for (const v1::Setting& setting : settings.settings()) {
    Html value = HtmlOf(ShowSetting(setting, setting.value()));
    if (setting.origin() == v1::Setting::SET) value << " <small>set</small>"_html;
    if (setting.origin() == v1::Setting::FLAG) value << " <small>from a flag</small>"_html;
    for (const v1::Setting::Exception& other : setting.exceptions())
      value << "<br><i class=\"odd\">"_html << ShowSetting(setting, other.value())
            << "</i> <small>"_html << other.who() << "</small>"_html;
    table.Row({HtmlOf("<code>"_html, setting.name(), "</code> <small class=\"help\">"_html,
                      setting.help(), "</small>"_html),
               value, HtmlOf(ShowSetting(setting, setting.default_value()))});
  }
  return RenderPage(
      {"settings", MenuItem::kSettings},
      HtmlOf(Heading1("Settings"_html, HtmlOf("Run-time settings. To change one: <code>appendfs "
                                              "admin config set repair-rate 50M</code>"_html)),
             table.Done(Html())));
}

}  // namespace appendfs
