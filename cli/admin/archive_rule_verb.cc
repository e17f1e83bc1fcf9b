#include "cli/admin/archive_rule_verb.h"

#include <CLI/CLI.hpp>

#include <memory>
#include <string>
#include <utility>

#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/master_paths.h"
#include "cli/support/paths.h"
#include "cli/support/run_command.h"
#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

// Before the first rule, the leader tests the bucket, and retries each request.
constexpr std::chrono::minutes kSetArchiveRuleTimeout{5};

struct ArchiveRuleArguments {
  std::string path, cold_after;
  bool never = false, lift = false;
};

absl::StatusOr<uint64_t> ParseColdAfter(const std::string& text) {
  if (text == "off") return 0;
  const absl::StatusOr<std::chrono::milliseconds> time = ParseDuration(text);
  // A bare 7 is more likely meant as days than as seconds.
  if (time.ok() && *time >= std::chrono::seconds(1) &&
      text.find_first_not_of("0123456789. ") != std::string::npos)
    return static_cast<uint64_t>(*time / std::chrono::seconds(1));
  return MakeError(
      v1::INVALID,
      StrCat("--cold-after '", text,
             "': expected at least a second with its unit, such as 7d or 12h, or off"));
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
  const absl::Status status =
      master.WithTimeoutOfAtLeast(kSetArchiveRuleTimeout).Call(std::move(request)).status();
  return status.ok() ? status : WithPath(arguments.path, status);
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

}  // namespace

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
      verb->add_option("DIR", arguments->path,
                       "Directory to archive, such as /web. Without DIR, list the rules")
          ->check([](const std::string& path) {
            return path.find('/') != path.npos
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

}  // namespace appendfs::cli
