#pragma once

#include <string_view>

#include "common/status.h"
#include "common/web/html.h"

namespace appendfs {

// The entries of the web console's menu.
enum class MenuItem {
  kNone,
  kCluster,
  kTop,
  kFiles,
  kGrep,
  kClients,
  kQuotas,
  kTrash,
  kSettings,
  kRules
};

struct Heading {
  std::string_view title;
  MenuItem menu_item = MenuItem::kNone;
  bool auto_refresh = false;     // page.js reloads the page every few seconds
  std::string_view search = {};  // initial text of the search box
  // The page is rendered by `appendfs console`, and loads the assets of that program. The leader's
  // assets may be unavailable, or belong to another release.
  bool is_local = false;
};

// Wraps `main` in the page template: head, menu and search box.
Html RenderPage(const Heading& heading, const Html& main);

// Renders an error page that reloads itself until the real page is available.
Html FailurePage(const absl::Status& why, bool is_local = false);

}  // namespace appendfs
