#include "master/monitoring/pages/pages.h"

#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "common/web/responses.h"
#include "common/web/template.h"
#include "master/activity/activity_monitor.h"
#include "master/expiry/expiry_monitor.h"
#include "master/jobs/quota_usage.h"
#include "master/monitoring/cluster_status.h"
#include "master/monitoring/pages/list_pages.h"
#include "master/monitoring/pages/path_answers.h"
#include "master/monitoring/pages/search_answer.h"
#include "master/monitoring/pages/server_pages.h"
#include "master/monitoring/pages/status_page.h"
#include "master/rotation/rotation_driver.h"
#include "master/sessions/client_list.h"

namespace appendfs {
namespace {

using Page = HttpServer::Page;
using Query = HttpServer::Query;
using Request = HttpServer::Request;

constexpr uint32_t kEvents = 30;

Page Asset(std::string_view name, std::string type) {
  return {200, std::move(type), std::string(PageAsset(name))};
}

// Renders `value` with `make`, or returns an error page with status 503.
template <class Value, class Make>
Page AnswerWith(const absl::StatusOr<Value>& value, Make make) {
  return value.ok() ? ToPage(make(*value)) : ToPage(FailurePage(value.status()), 503);
}

Page Overview(const PageContext& context) {
  return AnswerWith(ClusterStatus(context.master), [&](const v1::GetStatusResponse& status) {
    v1::ListEventsRequest newest;
    newest.set_limit(kEvents);
    return StatusPage({status, context.master.chunks.ListServers(), context.events.List(newest),
                       context.rates.Steps(), context.master.clock.WallNanos(),
                       context.master.masters.List(), context.http_distance});
  });
}

Page Server(const PageContext& context, const Query& query) {
  uint64_t id = 0;
  if (!absl::SimpleAtoi(ValueOf(query, "id"), &id)) id = 0;
  const v1::ListServersResponse servers = context.master.chunks.ListServers();
  for (const v1::ServerInfo& server : servers.servers())
    if (server.server_id() == id)
      return ToPage(ServerPage(server, context.master.clock.WallNanos()));
  return ToPage(
      RenderPage({.title = "not found"}, HtmlOf("<h1>No chunkserver has this ID</h1>"_html)), 404);
}

Page Clients(const PageContext& context) {
  const LeaderContext& master = context.master;
  constexpr size_t kMaxSpoolRows = 100;
  const v1::SpoolStatus spools = master.sessions.SummarizeSpools();
  std::vector<ClientId> ids = master.sessions.clients();
  for (const ClientId spool : master.sessions.ListUndelivered(kMaxSpoolRows)) ids.push_back(spool);
  return AnswerWith(FindClients(*master.log.Snapshot(), master.sessions, master.open_inodes, ids),
                    [&](const std::vector<ClientInfo>& clients) {
                      return ClientsPage(clients, spools, master.clock.WallNanos());
                    });
}

Page Top(const PageContext& context, const Query&) {
  const LeaderContext& master = context.master;
  if (!master.activity)
    return ToPage(FailurePage(MakeError(v1::NOT_READY, "this master does not track appends")), 503);
  return AnswerWith(master.activity->Report(*master.log.Snapshot(), master.chunks.ListServers()),
                    TopPage);
}

Page Rules(const PageContext& context, const Query&) {
  const LeaderContext& master = context.master;
  const absl::StatusOr<v1::ListExpiryResponse> expiry =
      master.expiry ? master.expiry->List("") : v1::ListExpiryResponse();
  const absl::StatusOr<v1::ListRotationResponse> rotation =
      master.rotation ? master.rotation->List("") : v1::ListRotationResponse();
  if (!expiry.ok()) return ToPage(FailurePage(expiry.status()), 503);
  return AnswerWith(rotation, [&](const auto& rules) { return RulesPage(rules, *expiry); });
}

Page Trashed(const PageContext& context, const Query& query) {
  v1::ListTrashRequest request;
  request.set_after(ValueOf(query, "after"));
  request.set_include_open(true);
  request.set_include_unrestorable(true);
  return AnswerWith(context.trash(request), [&](const v1::ListTrashResponse& trash) {
    return TrashPage(trash, context.master.clock.WallNanos());
  });
}

// The master cannot offer the search itself: its port has no authentication, and a search is the
// work of a client.
Html GrepInstructions() {
  return RenderPage(
      {"search in files", MenuItem::kGrep},
      HtmlOf("<h1>Search in files</h1><p class=\"about\">This port cannot search the contents of "
             "files. Run <code>appendfs --master HOST:PORT console</code> on your own machine, "
             "and open the address that it prints. It serves these pages with your identity, "
             "including the search.</p><p class=\"about\">In a terminal, use "
             "<code>appendfs grep -r --since 1h PATTERN DIR</code>.</p>"_html));
}

}  // namespace

HttpServer::Pages ClusterPages(const PageSource& source) {
  const auto of = [source](auto make) {
    return [source, make](const Request& request) {
      return source([&](const PageContext& context) { return make(context, request.query); });
    };
  };
  return {
      {"/", of([](const PageContext& context, const Query&) { return Overview(context); })},
      {"/server", of(Server)},
      {"/top", of(Top)},
      {"/files", of(AnswerPath)},
      {"/text", of(AnswerText)},
      {"/search", of(AnswerSearch)},
      {"/grep", [](const Request&) { return ToPage(GrepInstructions()); }},
      {"/clients", of([](const PageContext& context, const Query&) { return Clients(context); })},
      {"/quotas", of([](const PageContext& context, const Query&) {
         return AnswerWith(ListQuotasWithGrowth(context.master.log, context.master.chunks, ""),
                           QuotasPage);
       })},
      {"/rules", of(Rules)},
      {"/trash", of(Trashed)},
      {"/settings", of([](const PageContext& context, const Query&) {
         return AnswerWith(context.settings(), SettingsPage);
       })},
      {"/page.css", [](const Request&) { return Asset("page.css", "text/css; charset=utf-8"); }},
      {"/page.js",
       [](const Request&) { return Asset("page.js", "text/javascript; charset=utf-8"); }},
      {"/icon.svg", [](const Request&) { return Asset("icon.svg", "image/svg+xml"); }},
  };
}

}  // namespace appendfs
