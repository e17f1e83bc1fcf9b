#include "cli/admin/activity_report.h"

#include <utility>

#include "cli/support/format.h"
#include "common/activity_text.h"

namespace appendfs::cli {
namespace {

Json HostsJson(const google::protobuf::RepeatedPtrField<v1::Activity::Host>& hosts) {
  Json list = Json::array();
  for (const v1::Activity::Host& host : hosts) {
    Json json = Json::object();
    AddBytes(json, "host", host.name());
    json["bytes_per_second"] = host.byte_rate();
    json["bytes"] = host.bytes();
    list.push_back(std::move(json));
  }
  return list;
}

}  // namespace

std::string ActivityTables(const v1::Activity& activity) {
  const uint64_t seconds = activity.window_ms() / 1000;
  const std::string window = seconds % 60 == 0 ? StrCat(seconds / 60, "m") : StrCat(seconds, "s");
  const std::string unreported =
      activity.unreported_servers().empty() ? "" : PrintableName(UnreportedText(activity)) + "\n";
  if (activity.logs().empty())
    return unreported.empty() ? StrCat("No appends in the last ", window, ".\n") : unreported;

  Table logs("rrlll");
  logs.Add({"BYTES/S", "LAST " + window, "STATE", "LOG", "HOSTS"});
  for (const v1::Activity::Log& log : activity.logs()) {
    const std::string state = LogStateText(log);
    logs.Add({HumanBytes(log.byte_rate()), HumanBytes(log.bytes()), state.empty() ? "-" : state,
              PrintableName(LogNameText(log)), PrintableName(LogHostsText(log))});
  }
  if (activity.hosts().empty()) return unreported + logs.Render();
  Table hosts("rrl");
  hosts.Add({"BYTES/S", "LAST " + window, "HOST"});
  for (const v1::Activity::Host& host : activity.hosts())
    hosts.Add({HumanBytes(host.byte_rate()), HumanBytes(host.bytes()), PrintableName(host.name())});
  return StrCat(unreported, logs.Render(), "\n", hosts.Render());
}

Json ActivityJson(const v1::Activity& activity) {
  Json logs = Json::array();
  for (const v1::Activity::Log& log : activity.logs()) {
    Json json{{"log_id", log.log_id()},
              {"path", nullptr},
              {"removed", log.removed()},
              {"refused", nullptr},
              {"bytes_per_second", log.byte_rate()},
              {"bytes", log.bytes()},
              {"hosts", HostsJson(log.hosts())},
              {"more_hosts", log.more_hosts()}};
    if (!log.path().empty()) AddBytes(json, "path", log.path());
    if (log.refusal() != v1::REASON_UNSPECIFIED)
      json["refused"] = log.refusal() == v1::QUOTA_EXCEEDED ? "quota" : "space";
    logs.push_back(std::move(json));
  }
  Json unreported = Json::array();
  for (const std::string& address : activity.unreported_servers()) unreported.push_back(address);
  return {{"window_seconds", activity.window_ms() / 1000},
          {"unreported_servers", std::move(unreported)},
          {"logs", std::move(logs)},
          {"hosts", HostsJson(activity.hosts())}};
}

}  // namespace appendfs::cli
