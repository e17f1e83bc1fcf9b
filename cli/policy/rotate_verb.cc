#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "cli/policy/rule_limits.h"
#include "cli/policy/verbs.h"
#include "cli/policy/visible_rules.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/master_paths.h"
#include "cli/support/paths.h"
#include "cli/support/run_command.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/util/plural.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

// For a dry run, the master scans the whole directory before it replies.
constexpr std::chrono::milliseconds kRotationScanTimeout = std::chrono::minutes(10);
constexpr int kMaxPrintedNames = 20;

using Names = google::protobuf::RepeatedPtrField<std::string>;

struct RotateArguments {
  std::string path, every, above;
  std::vector<std::string> match;
  bool now = false, never = false, lift = false, resume = false;
  bool dry_run = false;
  bool changes_rule() const {
    return !every.empty() || !above.empty() || !match.empty() || never || lift || resume;
  }
};

absl::StatusOr<v1::SetRotationRequest> ToRotationRequest(const RotateArguments& arguments) {
  v1::SetRotationRequest request;
  request.set_lift(arguments.lift);
  request.set_exempt(arguments.never);
  request.set_confirmed(true);
  request.set_dry_run(arguments.dry_run);
  request.mutable_match()->Assign(arguments.match.begin(), arguments.match.end());
  if (!arguments.every.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t seconds,
                              ParseLimitSeconds("--every", arguments.every, "1d"));
    request.set_every_seconds(seconds);
  }
  if (!arguments.above.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t bytes,
                              ParseLimitBytes("--above", arguments.above, "1G"));
    request.set_above_bytes(bytes);
  }
  return request;
}

absl::StatusOr<v1::ListRotationResponse> RotationAt(const MasterAdminClient& master,
                                                    const std::string& path) {
  v1::ListRotationRequest request;
  request.set_path(path);
  return master.Call(std::move(request));
}

std::string_view RotationStateName(v1::RotationInfo::State state) {
  switch (state) {
    case v1::RotationInfo::ACTIVE: return "active";
    case v1::RotationInfo::WAITING: return "starting";
    case v1::RotationInfo::BLOCKED: return "blocked";
    case v1::RotationInfo::PAUSED: return "paused";
    default: return "unknown";
  }
}

Json NamesToJson(const Names& names) {
  Json list = Json::array();
  for (const std::string& name : names) list.push_back(ToValidUtf8(name));
  return list;
}

void PrintNames(const Names& names, Output& output) {
  for (int i = 0; i < std::min(names.size(), kMaxPrintedNames); ++i)
    output.out << "  " << EscapeControls(names[i]) << "\n";
  if (names.size() > kMaxPrintedNames) output.out << "  ...\n";
}

Json RotationRulesToJson(const v1::ListRotationResponse& rules) {
  Json list = Json::array();
  for (const v1::RotationInfo& rule : rules.directories()) {
    Json& json = list.emplace_back();
    AddBytes(json, "path", rule.path());
    json.update({{"every_seconds", rule.every_seconds()},
                 {"above_bytes", rule.above_bytes()},
                 {"match", NamesToJson(rule.match())},
                 {"state", RotationStateName(rule.state())},
                 {"problem", rule.problem()},
                 {"logs", rule.logs()},
                 {"blocked_logs", rule.blocked_logs()}});
  }
  return list;
}

void PrintRotationRules(const v1::ListRotationResponse& rules, Output& output) {
  Table table("rrlrll");
  table.Add({"EVERY", "ABOVE", "MATCH", "LOGS", "STATE", "DIRECTORY"});
  std::string problems;
  for (const v1::RotationInfo& rule : rules.directories()) {
    const bool exempt = rule.every_seconds() == 0 && rule.above_bytes() == 0;
    const bool counted = !exempt && rule.state() != v1::RotationInfo::WAITING &&
                         rule.state() != v1::RotationInfo::PAUSED;
    table.Add({rule.every_seconds() == 0 ? "-" : DurationToString(rule.every_seconds() * 1000),
               rule.above_bytes() == 0 ? "-" : HumanBytes(rule.above_bytes()),
               exempt ? "-" : EscapeControls(absl::StrJoin(rule.match(), " ")),
               counted ? StrCat(rule.logs()) : "-",
               std::string(exempt ? "never" : RotationStateName(rule.state())),
               PrintableName(rule.path())});
    if (!rule.problem().empty()) problems += StrCat(rule.problem(), "\n");
  }
  output.out << (rules.directories().empty() ? "no rotation rule applies\n" : table.Render())
             << problems;
}

// The master's text names a blocked log, which may be in a directory that the user cannot read.
absl::Status HideBlockedLogs(const Context& context, v1::ListRotationResponse& rules) {
  for (v1::RotationInfo& rule : *rules.mutable_directories()) {
    if (rule.blocked_logs() == 0) continue;
    APPENDFS_ASSIGN_OR_RETURN(const bool sees_all, MaySeeAllNames(context));
    if (sees_all) break;
    rule.set_problem(
        ToValidUtf8(StrCat("rotation of ", PrintableName(rule.path()), " is blocked for ",
                           Counted(rule.blocked_logs(), "log"),
                           ": run this command as root or as an operator to see why")));
  }
  return absl::OkStatus();
}

// Returns the directories whose rules the command changes.
absl::StatusOr<std::vector<std::string>> RulesToChange(const MasterAdminClient& master,
                                                       const RotateArguments& arguments,
                                                       const std::string& path) {
  if (!arguments.resume && path.empty())
    return MakeError(v1::INVALID, "give the directory, as in 'appendfs rotate /web --every 1d'");
  if (!arguments.resume) return std::vector{path};
  APPENDFS_ASSIGN_OR_RETURN(const v1::ListRotationResponse rules, RotationAt(master, path));
  std::vector<std::string> paths;
  for (const v1::RotationInfo& rule : rules.directories())
    if (rule.state() == v1::RotationInfo::PAUSED) paths.push_back(rule.path());
  return paths;
}

absl::StatusOr<ExitCode> RotateNow(const MasterAdminClient& master, const std::string& path,
                                   Output& output) {
  if (path.empty())
    return MakeError(v1::INVALID, "give the file, as in 'appendfs rotate /web/app.log --now'");
  v1::RotateFileRequest request;
  request.set_path(path);
  request.set_confirmed(true);
  const absl::StatusOr<v1::RotateFileResponse> result = master.Call(std::move(request));
  if (!result.ok()) return WithPath(path, result.status());
  const bool is_rotated = !result->rotated_path().empty();
  if (output.json) {
    Json json{{"rotated", is_rotated}};
    AddBytes(json, "path", path);
    if (is_rotated) AddBytes(json, "rotated_path", result->rotated_path());
    output.out << ToPrettyText(json) << "\n";
  } else {
    output.out << PrintableName(path)
               << (is_rotated ? StrCat(" was rotated to ", PrintableName(result->rotated_path()))
                              : " is empty, and was not rotated")
               << "\n";
  }
  return ExitCode::kDone;
}

absl::StatusOr<ExitCode> Rotate(const MasterAdminClient& master, const RotateArguments& arguments,
                                const Context& context, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(v1::SetRotationRequest request, ToRotationRequest(arguments));
  std::string path;
  if (!arguments.path.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(path, MasterPaths(context).Find(arguments.path));
  }
  if (arguments.now) return RotateNow(master, path, output);
  Json changes = Json::array();
  if (arguments.changes_rule() || arguments.dry_run) {
    APPENDFS_ASSIGN_OR_RETURN(const auto directories, RulesToChange(master, arguments, path));
    for (const std::string& directory : directories) {
      request.set_path(directory);
      const absl::StatusOr<v1::SetRotationResponse> change =
          arguments.dry_run ? master.WithTimeoutOfAtLeast(kRotationScanTimeout).Call(request)
                            : master.Call(request);
      if (HasReason(change.status(), v1::NOT_DIRECTORY))
        return MakeError(v1::NOT_DIRECTORY, StrCat(PrintableName(directory),
                                                   ": rules are set on directories; use --match "
                                                   "for some of their files, or --now for one"));
      if (!change.ok()) return WithPath(directory, change.status());
      Json& json = changes.emplace_back(Json{{"applied", change->applied()}});
      AddBytes(json, "path", directory);
      if (arguments.dry_run)
        json.update({{"logs", change->logs()},
                     {"due_logs", change->due_logs()},
                     {"due_paths", NamesToJson(change->due_paths())}});
      if (output.json || !arguments.dry_run) continue;
      output.out << change->due_logs() << " of " << Counted(change->logs(), "log")
                 << " would be rotated now\n";
      PrintNames(change->due_paths(), output);
    }
  }
  absl::StatusOr<v1::ListRotationResponse> rules = RotationAt(master, path);
  if (!rules.ok()) return path.empty() ? rules.status() : WithPath(arguments.path, rules.status());
  APPENDFS_RETURN_IF_ERROR(KeepVisibleRules(context, *rules->mutable_directories()));
  APPENDFS_RETURN_IF_ERROR(HideBlockedLogs(context, *rules));
  if (output.json)
    output.out << ToPrettyText({{"directories", RotationRulesToJson(*rules)}, {"changes", changes}})
               << "\n";
  else if (!arguments.dry_run)
    PrintRotationRules(*rules, output);
  return ExitCode::kDone;
}

}  // namespace

void AddRotateVerb(CLI::App& app, Context& context) {
  auto arguments = std::make_shared<RotateArguments>();
  CLI::App* verb =
      AddVerb(app, context, "rotate",
              "Show or set the rules that continue logs in new files, or rotate one log",
              [&context, arguments] {
                return RunMutatingCommand(
                    context,
                    [&](const MasterAdminClient& master, Output& output) {
                      return Rotate(master, *arguments, context, output);
                    },
                    // A dry run lists logs whatever the modes of their directories are.
                    arguments->changes_rule() || arguments->now || arguments->dry_run);
              });
  context.ChangesPath(verb->add_option("PATH", arguments->path,
                                       "Directory, a pattern such as '/hosts/*/auth', or a file "
                                       "with --now; without options, show its rule. Without PATH, "
                                       "list all rules"));
  CLI::Option* const every = verb->add_option(
      "--every", arguments->every,
      "Rotate once in each period of this length, aligned to UTC, such as 1d, or off");
  CLI::Option* const above =
      verb->add_option("--above", arguments->above,
                       "Rotate a log soon after it has exceeded this size, such as 1G, or off");
  CLI::Option* const match =
      verb->add_option("--match", arguments->match,
                       "Shell pattern for the names of logs; may be repeated (default: *.log)")
          ->allow_extra_args(false);
  CLI::Option* const never =
      verb->add_flag("--never", arguments->never, "Exempt the directory from the rules above it")
          ->excludes(every, above, match);
  CLI::Option* const lift = verb->add_flag("--lift", arguments->lift, "Remove the directory's rule")
                                ->excludes(every, above, match, never);
  CLI::Option* const resume =
      verb->add_flag("--resume", arguments->resume, "Resume rules that are paused after a restore")
          ->excludes(every, above, match, never, lift);
  CLI::Option* const now = verb->add_flag("--now", arguments->now, "Rotate this file at once")
                               ->excludes(every, above, match, never, lift, resume);
  verb->add_flag("--dry-run", arguments->dry_run,
                 "Only list the logs that the rule would rotate now")
      ->excludes(now, never, lift);
}

}  // namespace appendfs::cli
