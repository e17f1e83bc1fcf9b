#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>

#include "cli/policy/verbs.h"
#include "cli/policy/visible_rules.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/master_paths.h"
#include "cli/support/paths.h"
#include "cli/support/run_command.h"
#include "common/expiry_limit.h"
#include "common/str_cat.h"
#include "common/util/path_prefix.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

struct Limits {
  std::string path, bytes, files;
};

// Parses a quota limit with `parse`. Returns 0, which means no limit, for "none".
absl::StatusOr<uint64_t> ParseLimit(const std::string& text,
                                    absl::StatusOr<uint64_t> (*parse)(std::string_view)) {
  if (text == "none") return 0;
  APPENDFS_ASSIGN_OR_RETURN(uint64_t limit, parse(text));
  if (limit == 0) return MakeError(v1::INVALID, "a limit cannot be 0: use 'none' for no limit");
  return limit;
}

// The master refuses a quota that would remove files at once, but later ones go earlier too.
void WarnOfLoweredExpiry(const MasterAdminClient& master, const std::string& path, uint64_t quota,
                         const Context& context) {
  v1::ListExpiryRequest request;
  request.set_path(path);
  const absl::StatusOr<v1::ListExpiryResponse> rules = master.Call(request);
  if (!rules.ok()) return;  // the quota has been set, so the command must not fail
  for (const v1::ExpiryInfo& rule : rules->directories())
    if (const uint64_t limit = SizeLimitUnderQuota(rule.above_bytes(), quota);
        rule.path() == path && rule.size_from().empty() && limit != rule.above_bytes())
      context.Warn(StrCat(PrintableName(path), ": expiry now removes the oldest files above ",
                          BytesToString(limit), ", so that appends do not reach the quota"));
}

absl::StatusOr<ExitCode> Set(const MasterAdminClient& master, const Limits& limits,
                             const Context& context, Output& output) {
  if (limits.bytes.empty() && limits.files.empty())
    return MakeError(v1::INVALID, "no limit given: use --bytes 10G, --files 1M, or both");
  v1::SetQuotaRequest request;
  APPENDFS_ASSIGN_OR_RETURN(*request.mutable_path(), MasterPaths(context).Find(limits.path));
  if (!limits.bytes.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(uint64_t bytes, ParseLimit(limits.bytes, [](std::string_view text) {
                                return ParseBytes(text);
                              }));
    request.set_max_bytes(bytes);
  }
  if (!limits.files.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(uint64_t files, ParseLimit(limits.files, ParseCount));
    request.set_max_files(files);
  }
  const std::string path = request.path();
  const absl::Status status = master.Call(request).status();
  if (!status.ok()) return WithPath(limits.path, status);
  if (request.max_bytes() != 0) {
    WarnOfLoweredExpiry(master, path, request.max_bytes(), context);
    WarnOfQuotasBelowExpiry(master, path, context);
  }
  APPENDFS_ASSIGN_OR_RETURN(v1::ListQuotasResponse quotas, QuotasAt(master, path));
  while (quotas.quotas_size() > 1) quotas.mutable_quotas()->RemoveLast();
  PrintQuotas(quotas, output);
  return ExitCode::kDone;
}

absl::StatusOr<ExitCode> GetQuota(const MasterAdminClient& master, const std::string& path,
                                  const Context& context, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(const std::string found, MasterPaths(context).Find(path));
  absl::StatusOr<v1::ListQuotasResponse> quotas = QuotasAt(master, found);
  if (!quotas.ok()) return WithPath(path, quotas.status());
  if (quotas->quotas().empty())
    return MakeError(v1::NO_ENTRY, StrCat(PrintableName(path), ": no quota applies"));
  PrintQuotas(*quotas, output);
  return ExitCode::kDone;
}

absl::StatusOr<ExitCode> RemoveQuota(const MasterAdminClient& master, const std::string& path,
                                     const Context& context, Output& output) {
  v1::SetQuotaRequest request;
  APPENDFS_ASSIGN_OR_RETURN(*request.mutable_path(), MasterPaths(context).Find(path));
  request.set_remove(true);
  const absl::Status status = master.Call(std::move(request)).status();
  if (!status.ok()) return WithPath(path, status);
  if (output.json) output.out << ToPrettyText({{"removed", true}}) << "\n";
  return ExitCode::kDone;
}

std::string Limit(uint64_t max, const std::string& text) { return max == 0 ? "none" : text; }

}  // namespace

absl::StatusOr<v1::ListQuotasResponse> QuotasAt(const MasterAdminClient& master,
                                                const std::string& path) {
  v1::ListQuotasRequest request;
  request.set_path(path);
  request.set_with_growth(true);
  return master.Call(std::move(request));
}

void WarnOfQuotasBelowExpiry(const MasterAdminClient& master, const std::string& path,
                             const Context& context) {
  // The change has been made, so the command must not fail.
  const absl::StatusOr<v1::ListQuotasResponse> quotas = QuotasAt(master, path);
  if (!quotas.ok() || quotas->quotas().empty()) return;
  const absl::StatusOr<v1::ListExpiryResponse> rules = master.Call(v1::ListExpiryRequest());
  if (!rules.ok()) return;
  for (const v1::QuotaInfo& quota : quotas->quotas()) {
    uint64_t kept = 0;
    for (const v1::ExpiryInfo& rule : rules->directories()) {
      if (!IsAtOrBelow(rule.path(), quota.path()) || !rule.size_from().empty()) continue;
      const uint64_t limit = rule.path() == quota.path()
                                 ? SizeLimitUnderQuota(rule.above_bytes(), quota.max_bytes())
                                 : rule.above_bytes();
      kept += std::min(std::max(limit, rule.each_bytes()), UINT64_MAX - kept);
    }
    const auto& all = rules->directories();
    const auto of = [&all](const std::string& path) {
      return std::ranges::find(all, path, &v1::ExpiryInfo::path);
    };
    if (const auto above = of(Split(quota.path()).parent);
        above != all.end() &&
        (of(quota.path()) == all.end() || !of(quota.path())->size_from().empty()))
      kept += std::min(above->each_bytes(), UINT64_MAX - kept);
    if (quota.max_bytes() != 0 && kept >= quota.max_bytes())
      context.Warn(StrCat(
          "the quota of ", PrintableName(quota.path()), " (", BytesToString(quota.max_bytes()),
          ") can stop appends before files expire, because the size limits in it add up to ",
          BytesToString(kept), ": raise the quota, or lower 'expire --above'"));
  }
}

void PrintQuotas(const v1::ListQuotasResponse& quotas, Output& output) {
  Json list = Json::array();
  Table table("rrrrll");
  table.Add({"BYTES", "LIMIT", "FILES", "LIMIT", "", "DIRECTORY"});
  for (const v1::QuotaInfo& quota : quotas.quotas()) {
    if (output.json) {
      Json json;
      AddBytes(json, "path", quota.path());
      json["used_bytes"] = quota.used_bytes();
      json["growing_bytes"] = quota.growing_bytes();
      json["is_lower_bound"] = quota.is_lower_bound();
      json["max_bytes"] = quota.max_bytes();
      json["used_files"] = quota.used_files();
      json["max_files"] = quota.max_files();
      json["counting"] = quota.counting();
      list.push_back(std::move(json));
    }
    table.Add({(quota.is_lower_bound() ? ">" : "") +
                   HumanBytes(quota.used_bytes() + quota.growing_bytes()),
               Limit(quota.max_bytes(), HumanBytes(quota.max_bytes())), StrCat(quota.used_files()),
               Limit(quota.max_files(), StrCat(quota.max_files())),
               quota.counting() ? "counting" : "", PrintableName(quota.path())});
  }
  output.out << (output.json ? ToPrettyText(list) + "\n" : table.Render());
}

void AddQuotaVerbs(CLI::App& app, Context& context) {
  CLI::App* quota = app.add_subcommand("quota", "Manage directory quotas");
  quota->fallthrough();
  quota->require_subcommand(1);

  auto limits = std::make_shared<Limits>();
  CLI::App* set =
      AddVerb(*quota, context, "set", "Set or change a directory's limits", [&context, limits] {
        return RunMutatingCommand(context, [&](const MasterAdminClient& master, Output& output) {
          return Set(master, *limits, context, output);
        });
      });
  context.ChangesPath(set->add_option("DIR", limits->path, "The directory"))->required();
  set->add_option("--bytes", limits->bytes, "Limit on the total file size, such as 10G, or none");
  set->add_option("--files", limits->files,
                  "Limit on the number of files and directories, such as 1M, or none");

  auto add = [&](const char* name, const char* help, auto run) {
    auto path = std::make_shared<std::string>();
    const bool changes = name == std::string_view("rm");
    CLI::App* verb = AddVerb(*quota, context, name, help, [&context, path, run, changes] {
      const auto command = [&](const MasterAdminClient& master, Output& output) {
        return run(master, *path, context, output);
      };
      return RunMutatingCommand(context, command, changes);
    });
    context.ChangesPath(verb->add_option("DIR", *path, "The directory"))->required();
  };
  add("get", "Show the quotas that apply to a directory, innermost first", GetQuota);
  add("rm", "Remove a directory's limits", RemoveQuota);

  AddVerb(*quota, context, "ls", "List all quotas and their usage", [&context] {
    return RunAdminCommand(
        context, [&](const MasterAdminClient& master, Output& output) -> absl::StatusOr<ExitCode> {
          APPENDFS_ASSIGN_OR_RETURN(v1::ListQuotasResponse quotas, QuotasAt(master, ""));
          APPENDFS_RETURN_IF_ERROR(KeepVisibleRules(context, *quotas.mutable_quotas()));
          PrintQuotas(quotas, output);
          return ExitCode::kDone;
        });
  });
}

}  // namespace appendfs::cli
