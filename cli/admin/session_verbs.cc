// `appendfs admin sessions`: lists connected clients and the spools of mounts. A spool's session
// persists while its mount is disconnected.
#include <CLI/CLI.hpp>
#include <memory>

#include "cli/admin/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/run_command.h"
#include "common/clock.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/spool_text.h"

namespace appendfs::cli {
namespace {

// Clients contact the master every few seconds, so only a longer gap is shown.
constexpr uint64_t kUnresponsiveMs = 30'000;

// A spool reports only once a minute, so the leader's judgement counts.
bool IsUnresponsive(const v1::SessionInfo& session) {
  using Info = v1::SessionInfo;
  if (session.delivery() == Info::DELIVERY_UNSPECIFIED)
    return session.silent_ms() >= kUnresponsiveMs;
  return session.delivery() == Info::SILENT ||
         (session.delivery() == Info::DISMISSED && session.silent_ms() >= kUnresponsiveMs);
}

uint64_t LastSeenNs(const v1::SessionInfo& session) {
  return SystemClock().WallNanos() - session.silent_ms() * 1'000'000;
}

Json ToJson(const v1::SessionInfo& session) {
  Json json{{"client_id", session.client_id()}};
  AddBytes(json, "description", session.description());
  json.update({{"spool", session.spool()},
               {"opened", IsoTime(session.opened_ns())},
               {"silent_ms", session.silent_ms()},
               {"heard", IsoTime(LastSeenNs(session))},
               {"open_files", session.open_files()},
               {"identity", session.identity()},
               {"version", session.program_version()}});
  if (!session.spool()) return json;
  AddBytes(json, "host", session.host());
  const uint64_t since_ns = session.waiting_since_ns();
  json.update({{"state", SpoolStateText(session.delivery())},
               {"spooled_bytes", session.fill().bytes()},
               {"refused_bytes", session.fill().refused_bytes()},
               {"room_bytes", session.fill().room_bytes()},
               {"waiting_since", since_ns == 0 ? Json() : Json(IsoTime(since_ns))}});
  return json;
}

std::string DescribeSpoolUsage(const v1::SessionInfo& session) {
  if (!session.spool()) return "";
  if (session.delivery() == v1::SessionInfo::DISMISSED) return "dismissed";
  // The mount has not reported its spool usage to this leader yet.
  if (session.fill().room_bytes() == 0) return "?";
  return StrCat(HumanBytes(session.fill().bytes()), " of ",
                HumanBytes(session.fill().room_bytes()));
}

void PrintUndelivered(const v1::ListSessionsResponse& spools, Output& output) {
  Table table("llrrlll");
  table.Add({"HOST", "STATE", "WAITING", "REFUSED", "SINCE", "LAST HEARD", "DESCRIPTION"});
  for (const v1::SessionInfo& one : spools.sessions())
    table.Add({PrintableName(one.host()), SpoolStateText(one.delivery()),
               HumanBytes(one.fill().bytes()), HumanBytes(one.fill().refused_bytes()),
               one.waiting_since_ns() == 0 ? "-" : LocalTime(one.waiting_since_ns()),
               LocalTime(LastSeenNs(one)), PrintableName(one.description())});
  output.out << (spools.sessions().empty() ? "no spool is waiting, stuck or silent\n"
                                           : table.Render());
}

absl::StatusOr<ExitCode> ShowSessions(const MasterAdminClient& master,
                                      v1::ListSessionsRequest request, Output& output) {
  request.set_limit(1000);
  v1::ListSessionsResponse all;
  while (true) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::ListSessionsResponse page, master.Call(request));
    all.mutable_sessions()->MergeFrom(page.sessions());
    if (!page.more() || page.sessions().empty()) break;
    request.set_after_client_id(page.sessions().rbegin()->client_id());
  }
  if (request.undelivered_only() && !output.json)
    PrintUndelivered(all, output);
  else
    PrintSessions(all, output);
  return ExitCode::kDone;
}

struct DismissArguments {
  std::vector<std::string> hosts;
  bool all = false;
};

absl::StatusOr<ExitCode> DismissSpools(const MasterAdminClient& master,
                                       const DismissArguments& arguments, Output& output) {
  v1::DismissSpoolsRequest request;
  request.set_all(arguments.all);
  for (const std::string& host : arguments.hosts) request.add_hosts(host);
  APPENDFS_ASSIGN_OR_RETURN(const v1::DismissSpoolsResponse done, master.Call(request));
  if (output.json)
    output.out << ToPrettyText({{"dismissed", done.spools()}, {"spooled_bytes", done.bytes()}})
               << "\n";
  else
    output.out << "dismissed " << Counted(done.spools(), "silent spool") << " with "
               << BytesToString(done.bytes()) << " undelivered at the last report\n";
  return ExitCode::kDone;
}

absl::StatusOr<ExitCode> EndSpool(const MasterAdminClient& master, uint64_t client, bool confirmed,
                                  Output& output) {
  v1::EndSpoolRequest request;
  request.set_client_id(client);
  request.set_sure(confirmed);
  APPENDFS_ASSIGN_OR_RETURN(const v1::EndSpoolResponse answer, master.Call(request));
  PrintEndedSpool(answer, output);
  return answer.ended() ? ExitCode::kDone : ExitCode::kUnhealthy;
}

}  // namespace

void PrintSessions(const v1::ListSessionsResponse& sessions, Output& output) {
  if (output.json) {
    Json list = Json::array();
    for (const v1::SessionInfo& one : sessions.sessions()) list.push_back(ToJson(one));
    output.out << ToPrettyText(list) << "\n";
    return;
  }
  if (sessions.sessions().empty()) {
    output.out << "no sessions\n";
    return;
  }
  Table table("rlrllll");
  table.Add({"CLIENT", "CONNECTED", "FILES", "UNRESPONSIVE", "SPOOL", "VERSION", "DESCRIPTION"});
  for (const v1::SessionInfo& one : sessions.sessions())
    table.Add({StrCat(one.client_id()), LocalTime(one.opened_ns()),
               one.spool() ? "" : StrCat(one.open_files()),
               !IsUnresponsive(one) ? ""
                                    : StrCat(DurationToString(one.silent_ms() / 1000 * 1000),
                                             ", since ", LocalTime(LastSeenNs(one))),
               DescribeSpoolUsage(one), one.program_version(), PrintableName(one.description())});
  output.out << table.Render();
}

void PrintEndedSpool(const v1::EndSpoolResponse& answer, Output& output) {
  const v1::SessionInfo& spool = answer.spool();
  if (output.json) {
    Json json = ToJson(spool);
    json["ended"] = answer.ended();
    output.out << ToPrettyText(json) << "\n";
    return;
  }
  const std::string client_name =
      StrCat("client ", spool.client_id(), ", ", PrintableName(spool.description()));
  if (answer.ended()) {
    output.out << "the spool of " << client_name << " has ended\n";
    return;
  }
  output.out
      << "This ends the spool of " << client_name << ", last seen "
      << DurationToString(spool.silent_ms() / 1000 * 1000) << " ago.\n"
      << "Spooled records stay on that host's disk, and are still appended if the host returns.\n"
         "Records that were in flight can then no longer be deduplicated, and may be appended "
         "twice.\n"
         "If the host or its disk is permanently lost, add --yes.\n";
}

void AddSessionVerbs(CLI::App& admin, Context& context) {
  CLI::App* const sessions =
      admin.add_subcommand("sessions", "List connected clients and the spools of mounts");
  sessions->fallthrough();
  sessions->require_subcommand(0, 1);
  auto filter = std::make_shared<v1::ListSessionsRequest>();
  sessions->add_flag_callback(
      "--spools", [filter] { filter->set_spools_only(true); },
      "List only spools, including those of hosts that are down");
  sessions->add_flag_callback(
      "--undelivered", [filter] { filter->set_undelivered_only(true); },
      "List only the hosts whose lines are or may be missing");
  sessions->callback([sessions, filter, &context] {
    if (!sessions->get_subcommands().empty()) return;
    context.action = [&context, filter] {
      return RunAdminCommand(context, [filter](const MasterAdminClient& master, Output& output) {
        return ShowSessions(master, *filter, output);
      });
    };
  });

  auto dismissal = std::make_shared<DismissArguments>();
  CLI::App* const dismiss = AddVerb(
      *sessions, context, "dismiss",
      "Stop reporting silent hosts; if they return, they still deliver exactly once",
      [&context, dismissal] {
        if (!dismissal->all && dismissal->hosts.empty())
          return context.Report(MakeError(v1::INVALID, "dismiss needs host names, or --all"));
        return RunMutatingCommand(
            context,
            [dismissal](const MasterAdminClient& master, Output& output) {
              return DismissSpools(master, *dismissal, output);
            },
            true);
      });
  CLI::Option* const all = dismiss->add_flag("--all", dismissal->all, "Dismiss all silent hosts");
  dismiss
      ->add_option("HOST", dismissal->hosts,
                   "Host names, from 'admin sessions --undelivered', or client numbers")
      ->excludes(all);

  struct End {
    uint64_t client = 0;
    bool confirmed = false;
  };
  auto end = std::make_shared<End>();
  CLI::App* const verb =
      AddVerb(*sessions, context, "end-spool",
              "Close the spool session of a host that is permanently lost", [&context, end] {
                return RunMutatingCommand(
                    context,
                    [end](const MasterAdminClient& master, Output& output) {
                      return EndSpool(master, end->client, end->confirmed, output);
                    },
                    end->confirmed);
              });
  verb->add_option("CLIENT", end->client, "Client ID, from 'admin sessions --spools'")->required();
  verb->add_flag("--yes", end->confirmed, "Confirm; without this flag, only show the consequences");
}

}  // namespace appendfs::cli
