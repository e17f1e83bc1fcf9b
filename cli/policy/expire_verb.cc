#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cli/policy/rule_limits.h"
#include "cli/policy/verbs.h"
#include "cli/policy/visible_rules.h"
#include "cli/support/confirm.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/master_paths.h"
#include "cli/support/paths.h"
#include "cli/support/run_command.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

// The master scans the whole directory before it replies.
constexpr std::chrono::milliseconds kExpiryScanTimeout = std::chrono::minutes(10);
constexpr int kMaxPrintedFiles = 20;

struct ExpireArguments {
  std::string path, after, above;
  bool each = false, never = false, lift = false, resume = false, confirmed = false,
       dry_run = false;
  bool changes() const { return !after.empty() || !above.empty() || never || lift || resume; }
};

absl::StatusOr<v1::SetExpiryRequest> ToExpiryRequest(const ExpireArguments& arguments) {
  v1::SetExpiryRequest request;
  request.set_lift(arguments.lift);
  request.set_exempt(arguments.never);
  request.set_dry_run(arguments.dry_run);
  if (!arguments.after.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t seconds,
                              ParseLimitSeconds("--after", arguments.after, "30d"));
    request.set_after_seconds(seconds);
  }
  if (!arguments.above.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t bytes,
                              ParseLimitBytes("--above", arguments.above, "500G"));
    if (arguments.each && bytes != 0)
      request.set_each_bytes(bytes);
    else
      request.set_above_bytes(bytes);
  }
  return request;
}

absl::StatusOr<v1::ListExpiryResponse> ExpiryAt(const MasterAdminClient& master,
                                                const std::string& path) {
  v1::ListExpiryRequest request;
  request.set_path(path);
  return master.Call(std::move(request));
}

std::string_view ExpiryStateName(v1::ExpiryInfo::State state) {
  switch (state) {
    case v1::ExpiryInfo::ACTIVE: return "active";
    case v1::ExpiryInfo::WAITING: return "starting";
    case v1::ExpiryInfo::BLOCKED: return "blocked";
    case v1::ExpiryInfo::PAUSED: return "paused";
    case v1::ExpiryInfo::CLOCK_BEHIND: return "behind";
    default: return "unknown";
  }
}

Json ExpiryRulesToJson(const v1::ListExpiryResponse& rules) {
  Json list = Json::array();
  for (const v1::ExpiryInfo& rule : rules.directories()) {
    Json& json = list.emplace_back();
    AddBytes(json, "path", rule.path());
    json.update({{"after_seconds", rule.after_seconds()},
                 {"above_bytes", rule.above_bytes()},
                 {"each_bytes", rule.each_bytes()},
                 {"inherits_after", !rule.age_from().empty()},
                 {"inherits_above", !rule.size_from().empty()},
                 {"at_limit", Json::array()},
                 {"at_limit_count", rule.at_limit_count()},
                 {"state", ExpiryStateName(rule.state())},
                 {"problem", rule.problem()},
                 {"files", rule.files()},
                 {"bytes", rule.bytes()},
                 {"is_lower_bound", rule.is_lower_bound()}});
    for (const std::string& path : rule.at_limit())
      AddBytes(json["at_limit"].emplace_back(), "path", path);
  }
  return list;
}

std::string DescribeSizeLimit(const v1::ExpiryInfo& rule) {
  if (rule.each_bytes() != 0) return StrCat(HumanBytes(rule.each_bytes()), " each");
  return rule.above_bytes() == 0 ? "-" : HumanBytes(rule.above_bytes());
}

std::string DescribeInherited(const v1::ExpiryInfo& rule) {
  std::string text;
  if (!rule.age_from().empty())
    text += StrCat(PrintableName(rule.path()), " has the age limit of ",
                   PrintableName(rule.age_from()), "\n");
  if (!rule.size_from().empty())
    text += StrCat(PrintableName(rule.path()), " counts towards the size limit of ",
                   PrintableName(rule.size_from()), "\n");
  return text;
}

std::string DescribeAtLimit(const v1::ExpiryInfo& rule) {
  std::string text;
  const int printed = std::min(rule.at_limit_size(), kMaxPrintedFiles);
  const std::string limit = rule.each_bytes() == 0
                                ? StrCat("share of ", BytesToString(rule.above_bytes()))
                                : StrCat("limit of ", BytesToString(rule.each_bytes()));
  for (int i = 0; i < printed; ++i)
    text += StrCat(PrintableName(rule.at_limit(i)), " is at its ", limit, "\n");
  if (const uint64_t more = rule.at_limit_count() - static_cast<uint64_t>(printed); more > 0)
    text += StrCat(Counted(more, "other directory of", "other directories of"), " ",
                   PrintableName(rule.path()), " at the limit\n");
  return text;
}

// The names of a rule's subdirectories may be hidden from the user, who then sees only their
// number.
absl::Status HideFullDirectories(const Context& context, v1::ListExpiryResponse& rules) {
  for (v1::ExpiryInfo& rule : *rules.mutable_directories()) {
    if (rule.at_limit().empty()) continue;
    APPENDFS_ASSIGN_OR_RETURN(const bool sees_all, MaySeeAllNames(context));
    if (sees_all) break;
    if (rule.state() == v1::ExpiryInfo::BLOCKED)
      rule.set_problem(
          StrCat("expiry of ", PrintableName(rule.path()),
                 " is blocked: run this command as root or as an operator to see why"));
    rule.clear_at_limit();
  }
  return absl::OkStatus();
}

void PrintExpiryRules(const v1::ListExpiryResponse& rules, Output& output) {
  Table table("rrrrll");
  table.Add({"AFTER", "ABOVE", "FILES", "SIZE", "STATE", "DIRECTORY"});
  std::string problems;
  for (const v1::ExpiryInfo& rule : rules.directories()) {
    const bool exempt =
        rule.after_seconds() == 0 && rule.above_bytes() == 0 && rule.each_bytes() == 0;
    const bool counted = !exempt && rule.state() != v1::ExpiryInfo::WAITING &&
                         rule.state() != v1::ExpiryInfo::PAUSED;
    table.Add({rule.after_seconds() == 0 ? "-" : DurationToString(rule.after_seconds() * 1000),
               DescribeSizeLimit(rule), counted ? StrCat(rule.files()) : "-",
               counted ? (rule.is_lower_bound() ? ">" : "") + HumanBytes(rule.bytes()) : "-",
               std::string(exempt ? "never" : ExpiryStateName(rule.state())),
               PrintableName(rule.path())});
    problems += DescribeInherited(rule) + DescribeAtLimit(rule);
    if (!rule.problem().empty()) problems += StrCat(rule.problem(), "\n");
  }
  output.out << (rules.directories().empty() ? "no expiry rule applies\n" : table.Render())
             << problems;
}

Json DueFilesToJson(const v1::SetExpiryResponse& due) {
  Json files = Json::array();
  for (const v1::DueFile& file : due.files()) {
    Json& json = files.emplace_back();
    AddBytes(json, "path", file.path());
    json.update({{"bytes", file.bytes()},
                 {"appended", file.appended_ns() == 0 ? Json() : Json(IsoTime(file.appended_ns()))},
                 {"cause", file.by_size() ? "size" : "age"}});
  }
  return {{"files", files},
          {"files_by_age", due.files_by_age()},
          {"bytes_by_age", due.bytes_by_age()},
          {"files_by_size", due.files_by_size()},
          {"bytes_by_size", due.bytes_by_size()},
          {"more_by_size", due.more_by_size()},
          {"open_files", due.open_files()},
          {"trash_keep_seconds", due.trash_keep_seconds()}};
}

void PrintDueFiles(const v1::SetExpiryResponse& due, Output& output) {
  const std::string_view will = due.applied() ? " will be " : " would be ";
  if (due.lowered_above_bytes() != 0)
    output.out << "files" << will << "removed above " << BytesToString(due.lowered_above_bytes())
               << ", so that appends do not reach the directory's quota\n";
  if (!due.files().empty()) {
    Table table("lrll");
    table.Add({"LAST APPEND", "SIZE", "DUE BY", "FILE"});
    for (int i = 0; i < std::min(due.files_size(), kMaxPrintedFiles); ++i) {
      const v1::DueFile& file = due.files(i);
      table.Add({file.appended_ns() == 0 ? "recent" : LocalTime(file.appended_ns()),
                 HumanBytes(file.bytes()), file.by_size() ? "size" : "age",
                 PrintableName(file.path())});
    }
    output.out << table.Render() << (due.files_size() > kMaxPrintedFiles ? "...\n" : "");
  }
  if (due.files_by_age() != 0)
    output.out << Counted(due.files_by_age(), "file") << " (" << BytesToString(due.bytes_by_age())
               << ")" << will
               << (due.trash_keep_seconds() == 0
                       ? "deleted permanently by age; the trash is off\n"
                       : StrCat("moved to the trash by age, for ",
                                DurationToString(due.trash_keep_seconds() * 1000), "\n"));
  if (due.files_by_size() != 0)
    output.out << (due.more_by_size() ? "more than " : "") << Counted(due.files_by_size(), "file")
               << " (" << BytesToString(due.bytes_by_size()) << ")" << will
               << "deleted permanently by size\n";
  if (due.open_files() != 0)
    output.out << Counted(due.open_files(), "open file") << will << "removed when closed\n";
  if (!due.applied() && due.files().empty() && due.open_files() == 0)
    output.out << "no file would be removed now\n";
}

// Returns the directories whose rules the command changes.
absl::StatusOr<std::vector<std::string>> DirectoriesToChange(const MasterAdminClient& master,
                                                             const ExpireArguments& arguments,
                                                             const std::string& path) {
  if (!arguments.resume && path.empty())
    return MakeError(v1::INVALID, "give the directory, as in 'appendfs expire /web --after 30d'");
  if (!arguments.resume) return std::vector{path};
  APPENDFS_ASSIGN_OR_RETURN(const v1::ListExpiryResponse rules, ExpiryAt(master, path));
  std::vector<std::string> paths;
  for (const v1::ExpiryInfo& rule : rules.directories())
    if (rule.state() == v1::ExpiryInfo::PAUSED || rule.state() == v1::ExpiryInfo::CLOCK_BEHIND)
      paths.push_back(rule.path());
  return paths;
}

absl::StatusOr<ExitCode> Expire(const MasterAdminClient& master, const ExpireArguments& arguments,
                                const Context& context, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(v1::SetExpiryRequest request, ToExpiryRequest(arguments));
  std::string path;
  if (!arguments.path.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(path, MasterPaths(context).Find(arguments.path));
  }
  Json changes = Json::array();
  bool needs_confirmation = false;
  if (arguments.changes()) {
    APPENDFS_ASSIGN_OR_RETURN(const auto directories, DirectoriesToChange(master, arguments, path));
    const MasterAdminClient with_long_timeout = master.WithTimeoutOfAtLeast(kExpiryScanTimeout);
    for (const std::string& directory : directories) {
      request.set_path(directory);
      request.set_confirmed(arguments.confirmed);
      absl::StatusOr<v1::SetExpiryResponse> due = with_long_timeout.Call(request);
      if (due.ok() && !due->applied() && !arguments.dry_run && !output.json && IsInteractive()) {
        PrintDueFiles(*due, output);
        APPENDFS_RETURN_IF_ERROR(
            Ask(StrCat("Remove these files from ", PrintableName(directory), "?"),
                "the rule was not changed"));
        request.set_confirmed(true);
        due = with_long_timeout.Call(request);
      }
      if (!due.ok()) return WithPath(directory, due.status());
      needs_confirmation |= !due->applied() && !arguments.dry_run;
      Json& json = changes.emplace_back(DueFilesToJson(*due));
      AddBytes(json, "path", directory);
      json["applied"] = due->applied();
      if (!output.json) PrintDueFiles(*due, output);
      if (due->applied() && (request.above_bytes() != 0 || request.each_bytes() != 0))
        WarnOfQuotasBelowExpiry(master, directory, context);
    }
  }
  absl::StatusOr<v1::ListExpiryResponse> rules = ExpiryAt(master, path);
  if (!rules.ok()) return path.empty() ? rules.status() : WithPath(arguments.path, rules.status());
  APPENDFS_RETURN_IF_ERROR(KeepVisibleRules(context, *rules->mutable_directories()));
  APPENDFS_RETURN_IF_ERROR(HideFullDirectories(context, *rules));
  if (output.json)
    output.out << ToPrettyText({{"directories", ExpiryRulesToJson(*rules)}, {"changes", changes}})
               << "\n";
  else if (!needs_confirmation && !arguments.dry_run)
    PrintExpiryRules(*rules, output);
  if (!needs_confirmation) return ExitCode::kDone;
  return MakeError(v1::NOT_PERMITTED,
                   "the rule was not changed, because files would be removed at once: repeat the "
                   "command with --yes");
}

}  // namespace

void AddExpireVerb(CLI::App& app, Context& context) {
  auto arguments = std::make_shared<ExpireArguments>();
  CLI::App* verb = AddVerb(app, context, "expire",
                           "Show or set the rules that remove old files by age and by size",
                           [&context, arguments] {
                             return RunMutatingCommand(
                                 context,
                                 [&](const MasterAdminClient& master, Output& output) {
                                   return Expire(master, *arguments, context, output);
                                 },
                                 arguments->changes());
                           });
  context.ChangesPath(verb->add_option("DIR", arguments->path,
                                       "Directory, or a pattern such as '/hosts/*/auth'; without "
                                       "options, show its rule. Without DIR, list all rules"));
  CLI::Option* const after =
      verb->add_option("--after", arguments->after,
                       "Remove files this long after their last append, such as 30d, or off");
  CLI::Option* const above = verb->add_option(
      "--above", arguments->above,
      "Delete the oldest files, without the trash, while the directory is larger than this, "
      "such as 500G, or off. Among hosts, those that have most lose theirs");
  verb->add_flag("--each", arguments->each,
                 "Apply --above to each directory directly below DIR, such as that of each host")
      ->needs(above);
  CLI::Option* const never =
      verb->add_flag("--never", arguments->never, "Exempt the directory from the rules above it")
          ->excludes(after, above);
  CLI::Option* const lift = verb->add_flag("--lift", arguments->lift, "Remove the directory's rule")
                                ->excludes(after, above, never);
  verb->add_flag("--resume", arguments->resume,
                 "Resume rules that are paused after a restore, or behind after a clock jump")
      ->excludes(after, above, never, lift);
  CLI::Option* const yes =
      verb->add_flag("--yes", arguments->confirmed, "Confirm a change that removes files at once");
  verb->add_flag("--dry-run", arguments->dry_run,
                 "Only list the files that the change would remove")
      ->excludes(yes);
}

}  // namespace appendfs::cli
