#pragma once

#include <string>

#include "absl/strings/str_join.h"
#include "common/str_cat.h"
#include "proto/pressure.pb.h"

namespace appendfs {

// The wording that `admin top` and the web console share. The results are not escaped.

inline std::string LogNameText(const v1::Activity::Log& log) {
  return log.path().empty() ? StrCat("(log ", log.log_id(), ")") : log.path();
}

// Returns an empty string for a log that has a name and accepts appends.
inline std::string LogStateText(const v1::Activity::Log& log) {
  if (log.refusal() == v1::REASON_UNSPECIFIED) return log.removed() ? "removed" : "";
  return StrCat(log.removed() ? "removed, " : "",
                log.refusal() == v1::QUOTA_EXCEEDED ? "over quota" : "no space");
}

inline std::string LogHostsText(const v1::Activity::Log& log) {
  if (log.hosts().empty()) return "unknown";
  const std::string names = absl::StrJoin(
      log.hosts(), ", ", [](std::string* out, const auto& host) { *out += host.name(); });
  return log.more_hosts() == 0 ? names : StrCat(names, " and ", log.more_hosts(), " more");
}

inline std::string UnreportedText(const v1::Activity& activity) {
  return StrCat("Appends are unknown on these chunkservers, which are down or need an upgrade: ",
                absl::StrJoin(activity.unreported_servers(), ", "));
}

}  // namespace appendfs
