#include "common/web/template.h"

#include "common/str_cat.h"

namespace appendfs {
namespace {

struct MenuEntry {
  MenuItem menu_item;
  Markup link;
};
constexpr MenuEntry kMenu[] = {
    {MenuItem::kCluster, "href=\"./\">Cluster</a>"_html},
    {MenuItem::kTop, "href=\"top\">Top</a>"_html},
    {MenuItem::kFiles, "href=\"files?path=/\">Files</a>"_html},
    {MenuItem::kGrep, "href=\"grep\">Search</a>"_html},
    {MenuItem::kClients, "href=\"clients\">Clients</a>"_html},
    {MenuItem::kQuotas, "href=\"quotas\">Quotas</a>"_html},
    {MenuItem::kRules, "href=\"rules\">Rules</a>"_html},
    {MenuItem::kTrash, "href=\"trash\">Trash</a>"_html},
    {MenuItem::kSettings, "href=\"settings\">Settings</a>"_html},
};

Html Menu(MenuItem here) {
  Html html;
  html << "<nav aria-label=\"Pages\">"_html;
  for (const MenuEntry& entry : kMenu)
    html << (entry.menu_item == here ? "<a aria-current=\"page\" "_html : "<a "_html) << entry.link;
  return html << "</nav>"_html;
}

}  // namespace

Html RenderPage(const Heading& heading, const Html& main) {
  const Markup assets = heading.is_local ? "local/"_html : ""_html;
  Html html;
  return html
         << "<!doctype html><html lang=\"en\"><head><meta charset=\"utf-8\">"
            "<meta name=\"viewport\" content=\"width=device-width,initial-scale=1\">"
            "<meta name=\"color-scheme\" content=\"light dark\"><title>"_html
         << heading.title << " · AppendFS</title><link rel=\"icon\" href=\""_html << assets
         << "icon.svg\"><link rel=\"stylesheet\" href=\""_html << assets
         << "page.css\"><script src=\""_html << assets << "page.js\" defer></script>"_html
         << (heading.is_local ? "<script src=\"local/grep.js\" defer></script>"_html : ""_html)
         << "</head>"_html << (heading.auto_refresh ? "<body data-changes>"_html : "<body>"_html)
         << "<a class=\"skip\" href=\"#main\">Skip the menu</a><header>"
            "<a href=\"./\"><img src=\""_html
         << assets << "icon.svg\" alt=\"\">AppendFS</a>"_html << Menu(heading.menu_item)
         << "<form role=\"search\" action=\"search\"><input type=\"search\" name=\"q\" "
            "placeholder=\"File, server, chunk\" aria-label=\"Search for a file, a server or a "
            "chunk\" autocomplete=\"off\" spellcheck=\"false\" value=\""_html
         << heading.search
         << "\"></form></header><output id=\"stale\"></output>"
            "<main id=\"main\" tabindex=\"-1\">"_html
         << main << "</main></body></html>"_html;
}

Html FailurePage(const absl::Status& why, bool is_local) {
  return RenderPage({.title = "unavailable", .auto_refresh = true, .is_local = is_local},
                    HtmlOf("<h1>This page is temporarily unavailable</h1><p class=\"none\">"_html,
                           FromAbsl(why.message()), "</p>"_html));
}

}  // namespace appendfs
