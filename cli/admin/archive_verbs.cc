#include "cli/admin/archive_verbs.h"

#include <CLI/CLI.hpp>

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "cli/support/context.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/master_paths.h"
#include "cli/support/parse.h"
#include "cli/support/paths.h"
#include "cli/support/progress.h"
#include "cli/support/run_command.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

// The leader first finishes the upload in progress, and retries each request to the bucket.
constexpr std::chrono::milliseconds kArchiveTimeout = std::chrono::minutes(10);

// Before the first rule, the leader tests the bucket, and retries each request.
constexpr std::chrono::minutes kSetArchiveRuleTimeout{5};

struct ArchiveRuleArguments {
  std::string path, cold_after;
  bool never = false, lift = false;
};

absl::StatusOr<uint64_t> ParseColdAfter(const std::string& text) {
  if (text == "off") return 0;
  APPENDFS_ASSIGN_OR_RETURN(const auto time, ParseDurationWithUnit("--cold-after", text));
  if (time < std::chrono::seconds(1))
    return MakeError(v1::INVALID, "--cold-after must be at least 1s, or 'off'");
  return static_cast<uint64_t>(time / std::chrono::seconds(1));
}

absl::Status SetArchiveRule(const MasterAdminClient& master, const ArchiveRuleArguments& arguments,
                            const Context& context) {
  v1::SetArchiveRuleRequest request;
  if (!arguments.cold_after.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t seconds, ParseColdAfter(arguments.cold_after));
    request.set_cold_after_seconds(seconds);
  }
  APPENDFS_ASSIGN_OR_RETURN(*request.mutable_path(), MasterPaths(context).Find(arguments.path));
  request.set_exempt(arguments.never);
  request.set_lift(arguments.lift);
  const absl::StatusOr<v1::SetArchiveRuleResponse> response =
      master.WithTimeoutOfAtLeast(kSetArchiveRuleTimeout).Call(std::move(request));
  if (!response.ok()) return WithPath(arguments.path, response.status());
  for (const std::string& warning : response->warnings()) context.Warn(warning);
  return absl::OkStatus();
}

absl::StatusOr<ExitCode> PrintArchiveRules(const MasterAdminClient& master, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::ListArchiveRulesResponse rules,
                            master.Call(v1::ListArchiveRulesRequest()));
  Json list = Json::array();
  Table table("lll");
  table.Add({"ARCHIVED", "COLD AFTER", "DIRECTORY"});
  for (const v1::ListArchiveRulesResponse::Directory& directory : rules.directories()) {
    const v1::ArchiveRule& rule = directory.rule();
    Json& json = list.emplace_back();
    AddBytes(json, "path", directory.path());
    json["archived"] = !rule.exempt();
    json["cold_after_seconds"] = rule.cold_after_seconds();
    table.Add(
        {rule.exempt() ? "never" : "yes",
         rule.cold_after_seconds() == 0 ? "-" : DurationToString(rule.cold_after_seconds() * 1000),
         PrintableName(directory.path())});
  }
  if (output.json)
    output.out << ToPrettyText({{"directories", std::move(list)}}) << "\n";
  else
    output.out << (list.empty() ? "no directory has an archive rule\n" : table.Render());
  return ExitCode::kDone;
}

// Adds `appendfs archive [DIR]`, which shows and sets rules. The caller adds its subcommands.
CLI::App* AddArchiveRuleVerb(CLI::App& app, Context& context) {
  const auto arguments = std::make_shared<ArchiveRuleArguments>();
  const auto run = [&context, arguments](const MasterAdminClient& master,
                                         Output& output) -> absl::StatusOr<ExitCode> {
    if (!arguments->path.empty())
      APPENDFS_RETURN_IF_ERROR(SetArchiveRule(master, *arguments, context));
    return PrintArchiveRules(master, output);
  };
  CLI::App* const verb =
      AddVerb(app, context, "archive",
              "Copy directories to an S3 bucket, for disaster recovery and as a cold tier",
              [&context, arguments, run] {
                return RunMutatingCommand(context, run, !arguments->path.empty());
              });
  verb->require_subcommand(0, 1);
  // Without the slash, a mistyped subcommand would be taken for a directory.
  CLI::Option* const directory =
      context
          .ChangesPath(
              verb->add_option("DIR", arguments->path,
                               "Directory to archive, such as /web. Without DIR, list the rules"))
          ->check([](const std::string& path) {
            return path.find_first_of("/.") != path.npos
                       ? ""
                       : StrCat("'", path, "' is not a subcommand; write a directory as /", path);
          });
  CLI::Option* const cold_after =
      verb->add_option("--cold-after", arguments->cold_after,
                       "Keep data only in the bucket once it is this old, such as 7d, or off")
          ->needs(directory);
  CLI::Option* const never =
      verb->add_flag("--never", arguments->never, "Exempt the directory from the rules above it")
          ->needs(directory)
          ->excludes(cold_after);
  verb->add_flag("--lift", arguments->lift, "Remove the directory's rule; cold data is copied back")
      ->needs(directory)
      ->excludes(cold_after, never);
  return verb;
}

template <class Request>
absl::StatusOr<ExitCode> CallAndPrintArchive(const MasterAdminClient& master, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::GetArchiveResponse archive, master.Call(Request()));
  const v1::ArchiveStatus& status = archive.status();
  Json catalogues = Json::array();
  Table table("lrl");
  table.Add({"CATALOGUE", "SIZE", "KEY"});
  for (const v1::CatalogueInfo& one : archive.catalogues()) {
    catalogues.push_back(
        {{"made", IsoTime(one.made_ns())}, {"bytes", one.bytes()}, {"key", one.key()}});
    table.Add({LocalTime(one.made_ns()), HumanBytes(one.bytes()), one.key()});
  }
  if (output.json) {
    output.out << ToPrettyText(
                      {{"archive", ArchiveStatusToJson(status)}, {"catalogues", catalogues}})
               << "\n";
  } else if (!archive.has_status()) {
    output.out << "the cluster has no archive; see --archive in appendfs-master(8)\n";
  } else {
    output.out << DescribeArchive(status) << "\n";
    if (status.has_usage())
      output.out << DescribeArchiveUsage(status.usage()) << "; "
                 << Counted(status.usage().objects(), "object") << " of "
                 << BytesToString(status.usage().object_bytes()) << "\n";
    const v1::ArchiveTraffic& daily = status.daily_traffic();
    if (status.has_daily_traffic())
      output.out << "per day, from the last " << DurationToString(status.traffic_seconds() * 1000)
                 << ": " << daily.write_requests() << " PUT and LIST requests, "
                 << daily.read_requests() << " GET requests, " << BytesToString(daily.sent_bytes())
                 << " sent, " << BytesToString(daily.received_bytes()) << " received\n"
                 << (status.compared_ns() == 0
                         ? "this leader has not compared the bucket with the metadata yet"
                         : StrCat("compared with the metadata at ",
                                  LocalTime(status.compared_ns())))
                 << "\n";
    output.out << DescribeArchiveProblems(status);
    if (!archive.catalogues().empty()) output.out << table.Render();
  }
  return status.problem().empty() && !status.behind() ? ExitCode::kDone : ExitCode::kUnhealthy;
}

absl::StatusOr<ExitCode> CheckArchive(const MasterAdminClient& master, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(
      const v1::CheckArchiveResponse check,
      master.WithTimeoutOfAtLeast(kArchiveTimeout).Call(v1::CheckArchiveRequest()));
  Json tests = Json::array();
  std::string error;
  for (const v1::CheckArchiveResponse::Test& test : check.tests()) {
    error = test.error();
    tests.push_back({{"name", test.name()}, {"passed", error.empty()}, {"error", error}});
    if (!output.json)
      output.out << (error.empty() ? "ok      " : "FAILED  ") << test.name() << "\n";
  }
  if (output.json)
    output.out << ToPrettyText(
                      {{"location", check.location()},
                       {"tls", check.uses_tls()},
                       {"tests", tests},
                       {"warnings", std::vector(check.warnings().begin(), check.warnings().end())}})
               << "\n";
  else if (error.empty())
    output.out << check.location() << " can be the archive\n"
               << (check.uses_tls()
                       ? ""
                       : "warning: with http://, all names and data travel unencrypted\n");
  for (const std::string& warning : check.warnings())
    if (!output.json) output.out << "warning: " << warning << "\n";
  if (!error.empty()) return MakeError(v1::INPUT_OUTPUT, error);
  return ExitCode::kDone;
}

absl::StatusOr<ExitCode> TakeOverArchive(const MasterAdminClient& master, Output& output) {
  return CallAndPrintArchive<v1::TakeOverArchiveRequest>(
      master.WithTimeoutOfAtLeast(kArchiveTimeout), output);
}

absl::StatusOr<ExitCode> SyncArchive(const MasterAdminClient& master, const Context& context,
                                     Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(
      const v1::ArchiveStatus status,
      AwaitSync(master, master.options().timeout, !output.json && Progress::IsTerminal()));
  if (!status.lifecycle_problem().empty()) context.Warn(status.lifecycle_problem());
  if (status.rules() == 0)
    context.Warn(status.usage().objects() == 0
                     ? "no directory has an archive rule, so only the metadata is in the bucket"
                     : "no directory has an archive rule, but the bucket still has data of files "
                       "that are being recalled or are in the trash");
  output.out << (output.json ? ToPrettyText({{"archive", ArchiveStatusToJson(status)}})
                             : DescribeArchive(status))
             << "\n";
  return ExitCode::kDone;
}

}  // namespace

absl::StatusOr<v1::ArchiveStatus> AwaitSync(const MasterAdminClient& master, Duration limit,
                                            bool shows_progress) {
  constexpr Duration kSyncPoll = std::chrono::milliseconds(100);
  const SystemClock clock;
  v1::SyncArchiveRequest request;
  std::optional<Progress> progress;
  uint64_t min_pending = UINT64_MAX;
  for (Duration advanced = clock.Monotonic();; std::this_thread::sleep_for(kSyncPoll)) {
    const absl::StatusOr<v1::SyncArchiveResponse> response = master.Call(request);
    const bool is_overdue = clock.Monotonic() - advanced >= limit;
    if (request.has_ticket() && !is_overdue &&
        (IsTransient(response.status()) || HasReason(response.status(), v1::NOT_LEADER)))
      continue;  // a failover
    if (!response.ok()) return response.status();
    const v1::ArchiveStatus& status = response->status();
    if (response->done()) return status;
    *request.mutable_ticket() = response->ticket();
    const bool is_failing = response->attempted() && status.state() != "ok";
    const bool may_recover =
        status.lost_chunks() == 0 && (status.state() == "failing" || status.state() == "damaged");
    if (is_failing && (is_overdue || !may_recover))
      return MakeError(v1::INPUT_OUTPUT, status.problem());
    const uint64_t pending = status.usage().pending_bytes();
    if (!is_failing) advanced = clock.Monotonic();
    if (pending == 0 || pending >= min_pending) continue;
    if (progress) {
      progress->Advance(min_pending - pending);
      advanced = clock.Monotonic();
    } else {
      progress.emplace("uploading", pending, shows_progress);
    }
    min_pending = pending;
  }
}

Json ArchiveStatusToJson(const v1::ArchiveStatus& status) {
  const v1::ArchiveUsage& usage = status.usage();
  return {
      {"state", status.state().empty() ? "off" : status.state()},
      {"problem", status.problem()},
      {"lifecycle_problem", status.lifecycle_problem()},
      {"warnings", std::vector(status.warnings().begin(), status.warnings().end())},
      {"location", status.location()},
      {"metadata_as_of", status.restorable_ns() ? Json(IsoTime(status.restorable_ns())) : Json()},
      {"behind", status.behind()},
      {"catalogues", status.catalogues()},
      {"catalogue_bytes", status.catalogue_bytes()},
      {"rules", status.rules()},
      {"data_as_of", status.data_ns() ? Json(IsoTime(status.data_ns())) : Json()},
      {"local_bytes", usage.local_bytes()},
      {"pending_bytes", usage.pending_bytes()},
      {"archived_bytes", usage.archived_bytes()},
      {"cold_bytes", usage.cold_bytes()},
      {"recalling_bytes", usage.recalling_bytes()},
      {"objects", usage.objects()},
      {"object_bytes", usage.object_bytes()},
      {"lost_chunks", status.lost_chunks()},
      {"accepted_chunks", usage.accepted_chunks()},
      {"damaged_catalogues", status.damaged_catalogues()},
      {"compared_at", status.compared_ns() ? Json(IsoTime(status.compared_ns())) : Json()},
      {"per_day",
       {{"write_requests", status.daily_traffic().write_requests()},
        {"read_requests", status.daily_traffic().read_requests()},
        {"sent_bytes", status.daily_traffic().sent_bytes()},
        {"received_bytes", status.daily_traffic().received_bytes()},
        {"measured_seconds", status.traffic_seconds()}}}};
}

std::string DescribeArchive(const v1::ArchiveStatus& status) {
  const std::string state = StrCat(status.state(), status.behind() ? ", behind" : "");
  if (status.restorable_ns() == 0)
    return StrCat(state, status.catalogues() == 0 ? "; this leader has not written a catalogue"
                                                  : "; the newest catalogue is missing or damaged");
  if (status.data_ns() != 0)
    return StrCat(state, "; restorable up to ", LocalTime(status.data_ns()), " from ",
                  status.location(),
                  status.usage().accepted_chunks() > 0 ? ", except for accepted losses" : "");
  return StrCat(state,
                status.rules() == 0 && status.usage().objects() == 0
                    ? "; metadata (no file data)"
                    : "; file data is incomplete; metadata",
                " as of ", LocalTime(status.restorable_ns()), " in ", status.location());
}

std::string DescribeArchiveProblems(const v1::ArchiveStatus& status) {
  std::string lines;
  if (!status.problem().empty() && status.problem() != status.lifecycle_problem())
    lines = EscapeControls(status.problem()) + "\n";
  return lines + DescribeLifecycle(status);
}

std::string DescribeLifecycle(const v1::ArchiveStatus& status) {
  std::string lines;
  if (!status.lifecycle_problem().empty())
    lines = EscapeControls(status.lifecycle_problem()) + "\n";
  for (const std::string& warning : status.warnings())
    lines += StrCat("warning: ", EscapeControls(warning), "\n");
  return lines;
}

std::string DescribeArchiveUsage(const v1::ArchiveUsage& usage) {
  std::string text = StrCat(BytesToString(usage.local_bytes()), " only local, ",
                            BytesToString(usage.archived_bytes()), " archived, ",
                            BytesToString(usage.cold_bytes()), " cold");
  if (usage.pending_bytes() > 0)
    text += StrCat(", ", BytesToString(usage.pending_bytes()), " to upload");
  if (usage.recalling_bytes() > 0)
    text += StrCat(", ", BytesToString(usage.recalling_bytes()), " to recall");
  return text;
}

void AddArchiveVerbs(CLI::App& app, Context& context) {
  CLI::App* const archive = AddArchiveRuleVerb(app, context);
  AddVerb(*archive, context, "sync",
          "Wait until everything that the chunkservers have so far is in the bucket", [&context] {
            return RunMutatingCommand(context,
                                      [&](const MasterAdminClient& master, Output& output) {
                                        return SyncArchive(master, context, output);
                                      });
          });
  AddVerb(
      *archive, context, "status", "Show the state of the archive, and list its catalogues",
      [&context] { return RunAdminCommand(context, CallAndPrintArchive<v1::GetArchiveRequest>); });
  AddVerb(*archive, context, "check", "Test the leader's access to the bucket, and its behaviour",
          [&context] { return RunMutatingCommand(context, CheckArchive); });
  AddArchiveVerifyVerbs(*archive, context);
  AddVerb(*archive, context, "take-over",
          "Make this cluster the only writer, if a restored or cloned copy uses the same bucket",
          [&context] { return RunMutatingCommand(context, TakeOverArchive); })
      ->add_flag("--local", context.local,
                 "Use the local socket of the master on this machine, which must be the leader");
  AddVerb(*archive, context, "forget",
          "End the warning after --archive was removed from the masters; deletes nothing",
          [&context] {
            return RunMutatingCommand(context, CallAndPrintArchive<v1::ForgetArchiveRequest>);
          });
  for (CLI::App* verb : archive->get_subcommands({})) verb->excludes(archive->get_option("DIR"));
}

}  // namespace appendfs::cli
