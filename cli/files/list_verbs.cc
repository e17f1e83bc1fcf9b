#include <CLI/CLI.hpp>
#include <iostream>
#include <memory>
#include <utility>

#include "absl/strings/str_format.h"
#include "cli/files/listing.h"
#include "cli/files/status_format.h"
#include "cli/files/verbs.h"
#include "cli/policy/verbs.h"
#include "cli/support/block_size.h"
#include "cli/support/failures.h"
#include "cli/support/format.h"
#include "cli/support/globs.h"
#include "cli/support/json.h"
#include "cli/support/master_admin_client.h"
#include "cli/support/paths.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

// Returns the target of a symlink, or an empty string for any other file.
absl::StatusOr<std::string> TargetOf(Client& client, const std::string& path,
                                     const FileStatus& status) {
  if (status.type != v1::SYMLINK) return std::string();
  absl::StatusOr<std::string> target = client.ReadLink(status.inode);
  if (!target.ok()) return WithPath(path, target.status());
  return target;
}

}  // namespace

absl::Status ShowStatus(Client& client, const std::string& path, Output& output, bool dereference) {
  APPENDFS_ASSIGN_OR_RETURN(const Resolved found,
                            (dereference ? Follow : FollowButLast)(client, path));
  const FileStatus* const status = &found.status;
  APPENDFS_ASSIGN_OR_RETURN(const std::string target, TargetOf(client, path, *status));
  if (output.json) {
    Json json;
    AddBytes(json, "path", found.path);
    json.update(ToJson(*status));
    if (status->type == v1::SYMLINK) AddBytes(json, "target", target);
    output.out << ToText(json) << "\n";
    return absl::OkStatus();
  }
  output.out << "  path: " << PrintableName(found.path)
             << (target.empty() ? "" : " -> " + PrintableName(target)) << "\n"
             << "  type: " << TypeName(status->type) << (status->growing ? ", growing" : "") << "\n"
             << "  size: " << status->size << "\n"
             << " inode: " << status->inode << "  links: " << status->nlink << "\n"
             << "  mode: " << absl::StrFormat("%04o", status->mode) << " "
             << ModeString(status->type, status->mode) << "\n"
             << " owner: " << status->uid << " " << UserName(status->uid)
             << "  group: " << status->gid << " " << GroupName(status->gid) << "\n"
             << "access: " << IsoTime(status->atime_ns) << "\n"
             << "modify: " << IsoTime(status->mtime_ns) << "\n"
             << "change: " << IsoTime(status->ctime_ns) << "\n";
  return absl::OkStatus();
}

absl::Status ShowSpace(Client& client, const v1::ListQuotasResponse& quotas, uint64_t block_bytes,
                       Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(FileSystemStatus space, client.StatFs());
  uint64_t used = space.total_bytes - std::min(space.total_bytes, space.available_bytes);
  Json json{{"total_bytes", space.total_bytes},
            {"used_bytes", used},
            {"available_bytes", space.available_bytes},
            {"files", space.files},
            {"quotas", Json::array()}};
  const auto percent = [](uint64_t part, uint64_t of) {
    return of ? StrCat(part * 100 / of, "%") : "-";
  };
  const auto size = [block_bytes](uint64_t bytes) {
    return block_bytes > 0 ? StrCat(BlocksOf(bytes, block_bytes)) : HumanBytes(bytes);
  };
  Table table("rrrrrl");
  table.Add({"Size", "Used", "Available", "Use%", "Files", "Scope"});
  // Only live chunkservers count, so a cluster without them has no known size.
  const auto known = [&](uint64_t bytes) { return space.total_bytes == 0 ? "-" : size(bytes); };
  table.Add({known(space.total_bytes), known(used), known(space.available_bytes),
             percent(used, space.total_bytes), StrCat(space.files), "the cluster"});
  for (const v1::QuotaInfo& quota : quotas.quotas()) {
    const uint64_t stored = quota.used_bytes() + quota.growing_bytes();
    const uint64_t limit = quota.max_bytes(), left = limit - std::min(limit, stored);
    Json one;
    AddBytes(one, "path", quota.path());
    one.update({{"max_bytes", limit},
                {"used_bytes", quota.used_bytes()},
                {"growing_bytes", quota.growing_bytes()},
                {"is_lower_bound", quota.is_lower_bound()},
                {"max_files", quota.max_files()},
                {"used_files", quota.used_files()}});
    json["quotas"].push_back(std::move(one));
    std::string files = StrCat(quota.used_files());
    if (quota.max_files()) files += StrCat(" of ", quota.max_files());
    table.Add({limit ? size(limit) : "-", (quota.is_lower_bound() ? ">" : "") + size(stored),
               limit ? size(left) : "-", percent(stored, limit), files,
               StrCat("the quota of ", PrintableName(quota.path()))});
  }
  output.out << (output.json ? ToPrettyText(json) + "\n" : table.Render());
  return absl::OkStatus();
}

namespace {

struct ListArguments {
  std::vector<std::string> paths;
  ListOptions options;
};

ExitCode RunList(const Context& context, const ListArguments& arguments) {
  const std::vector<std::string> patterns =
      arguments.paths.empty() ? std::vector<std::string>{"/"} : arguments.paths;
  ListOptions options = arguments.options;
  options.details |= options.numeric_ids;
  const absl::StatusOr<std::unique_ptr<Client>> client = context.Connect();
  if (!client.ok()) return context.Report(client.status());
  const absl::StatusOr<std::vector<std::string>> paths = ExpandGlobs(**client, patterns);
  if (!paths.ok()) return context.Report(paths.status());
  Failures failures(context);
  const std::function<void(const absl::Status&)> report = [&failures](const absl::Status& status) {
    failures.Report(status);
  };
  // Scripts rely on one section per literal path. Sorting needs all paths in one list.
  const bool is_sorted = options.order != ListOptions::Order::kName || options.reverse;
  if (*paths != patterns || options.directories_as_files || (is_sorted && paths->size() > 1)) {
    Output output = context.Stdout();
    ListTogether(**client, *paths, options, output, report);
    return failures.EndWith(ExitCode::kDone);
  }
  const bool several = paths->size() > 1;
  return failures.EndWith(context.ForEach(
      **client, *paths, several, [&](Client& connected, const std::string& path, Output& output) {
        if (options.recursive) return ListBelow(connected, path, options, output, report);
        if (several && !output.json) output.out << PrintableName(path) << ":\n";
        return List(connected, path, options, output, report);
      }));
}

void AddLs(CLI::App& app, Context& context) {
  auto ls = std::make_shared<ListArguments>();
  ListOptions& options = ls->options;
  CLI::App* verb = AddVerb(app, context, "ls", "List a directory",
                           [&context, ls] { return RunList(context, *ls); });
  verb->set_help_flag("--help", "Print this help message and exit");
  verb->add_flag("-l", options.details, "Long format: mode, links, owner, group, size, time, name");
  verb->add_flag("-h,--human-readable", options.human_sizes,
                 "With -l, print sizes such as 64M or 2.0G");
  verb->add_flag("-n,--numeric-uid-gid", options.numeric_ids,
                 "Like -l, with numbers for owner and group");
  verb->add_flag("-i,--inode", options.inodes, "Print inode numbers");
  verb->add_flag("-F,--classify", options.classify,
                 "Append / to directories, @ to symbolic links and * to executables");
  // The callbacks run during parsing, so that the later of -t and -S wins.
  verb->add_flag_callback(
          "-t", [ls] { ls->options.order = ListOptions::Order::kNewestFirst; },
          "Sort by modification time, newest first")
      ->trigger_on_parse();
  verb->add_flag_callback(
          "-S", [ls] { ls->options.order = ListOptions::Order::kLargestFirst; },
          "Sort by size, largest first")
      ->trigger_on_parse();
  verb->add_flag("-r,--reverse", options.reverse, "Reverse the order");
  verb->add_flag("-d,--directory", options.directories_as_files,
                 "List directories themselves instead of their entries");
  verb->add_flag("-R,--recursive", options.recursive, "List subdirectories recursively");
  verb->add_flag("-a,-A,--all")
      ->description("Ignored; names that start with a dot are always shown");
  verb->add_flag("-1")->description("Ignored; each name is always on its own line");
  context.ReadsPath(
      verb->add_option("PATH", ls->paths, "Directories, files or patterns (default: /)"));
}

struct StatArguments {
  std::vector<std::string> paths;
  std::string format, printf_format;
  bool dereference = false;
};

ExitCode RunStat(const Context& context, const StatArguments& stat) {
  if (stat.format.empty() && stat.printf_format.empty())
    return context.RunForEachMatch(stat.paths,
                                   [&stat](Client& client, const std::string& path, Output& out) {
                                     return ShowStatus(client, path, out, stat.dereference);
                                   });
  if (context.json)
    return context.Report(
        MakeError(v1::INVALID, "stat: a format cannot be combined with --json; give one of them"));
  const bool is_printf = stat.format.empty();
  const absl::StatusOr<StatusFormat> format =
      StatusFormat::Parse(is_printf ? stat.printf_format : stat.format, /*escapes=*/is_printf);
  if (!format.ok()) return context.Report(format.status());
  return context.RunForEachMatch(
      stat.paths, [&](Client& client, const std::string& path, Output& output) -> absl::Status {
        APPENDFS_ASSIGN_OR_RETURN(const Resolved found,
                                  (stat.dereference ? Follow : FollowButLast)(client, path));
        APPENDFS_ASSIGN_OR_RETURN(const std::string target, TargetOf(client, path, found.status));
        output.out << format->Apply(path, found.status, target) << (is_printf ? "" : "\n");
        return absl::OkStatus();
      });
}

void AddStat(CLI::App& app, Context& context) {
  auto stat = std::make_shared<StatArguments>();
  CLI::App* verb = AddVerb(app, context, "stat", "Show a file's attributes",
                           [&context, stat] { return RunStat(context, *stat); });
  verb->add_flag("-L,--dereference", stat->dereference, "Follow symbolic links");
  CLI::Option* format =
      verb->add_option("-c,--format", stat->format,
                       "Print one line per file in this format, such as '%s %y %n'; see stat(1)");
  verb->add_option("--printf", stat->printf_format,
                   "Like --format, but with backslash escapes and without a final newline")
      ->excludes(format);
  context.ReadsPath(verb->add_option("PATH", stat->paths, "Files, directories or patterns"))
      ->required();
}

void AddDf(CLI::App& app, Context& context) {
  auto block_bytes = std::make_shared<uint64_t>(0);
  auto where = std::make_shared<std::string>("/");
  CLI::App* verb =
      AddVerb(app, context, "df", "Show used and free space", [&context, where, block_bytes] {
        return context.Run([&](Client& client, Output& output) -> absl::Status {
          APPENDFS_ASSIGN_OR_RETURN(const ClientOptions options, context.Options());
          APPENDFS_ASSIGN_OR_RETURN(const Resolved found, FollowWithoutSize(client, *where));
          APPENDFS_ASSIGN_OR_RETURN(const CallOptions calls, context.Calls());
          absl::StatusOr<v1::ListQuotasResponse> quotas = v1::ListQuotasResponse();
          // A guest may not list quotas, and the request would be audited as a refusal. The free
          // space that a guest sees already reflects its quotas.
          const auto identity = calls.credentials ? calls.credentials->identity() : nullptr;
          if (!identity || identity->subject().role != v1::ROLE_GUEST)
            quotas = QuotasAt(MasterAdminClient(options.master, calls), found.path);
          if (!quotas.ok()) return WithPath(*where, quotas.status());
          return ShowSpace(client, *quotas, *block_bytes, output);
        });
      });
  verb->set_help_flag("--help", "Print this help message and exit");
  verb->add_flag("-h,--human-readable")
      ->description("Print sizes such as 64M or 2.0G (the default)");
  AddBlockSizeOptions(*verb, *block_bytes);
  verb->add_flag("-i,--inodes")->description("Ignored; the number of files is always shown");
  context.ReadsPath(verb->add_option("PATH", *where,
                                     "Also show the quotas that apply to this path (default: /)"));
}

}  // namespace

void AddListVerbs(CLI::App& app, Context& context) {
  AddLs(app, context);
  AddStat(app, context);
  AddDf(app, context);
}

}  // namespace appendfs::cli
