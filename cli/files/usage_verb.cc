#include <CLI/CLI.hpp>
#include <iostream>
#include <limits>
#include <memory>
#include <set>
#include <utility>

#include "cli/files/verbs.h"
#include "cli/support/block_size.h"
#include "cli/support/entries.h"
#include "cli/support/failures.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/paths.h"
#include "common/ids.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

class Measurement {
 public:
  Measurement(Client& client, uint32_t depth, bool with_files,
              const std::function<void(const absl::Status&)>& report)
      : client_(client), depth_(depth), with_files_(with_files), report_(report) {}

  Usage Measure(const std::string& path, const FileStatus& status, uint32_t level) {
    Usage usage{.path = path};
    const auto entries = ListDirectory(client_, status, path);
    if (!entries.ok()) {
      report_(entries.status());
      return usage;
    }
    for (const Entry& entry : *entries) {
      if (entry.status.type == v1::DIRECTORY) {
        const Usage below = Measure(Join(path, entry.name), entry.status, level + 1);
        usage.bytes += below.bytes;
        usage.files += below.files;
      } else if (entry.status.nlink < 2 || counted_.insert(entry.status.inode).second) {
        usage.bytes += entry.status.size;
        usage.files += 1;
        if (with_files_ && level < depth_)
          found_.push_back({Join(path, entry.name), entry.status.size, 1, /*is_directory=*/false});
        if (!entry.end_unknown.ok()) report_(entry.end_unknown);
      }
    }
    if (level <= depth_) found_.push_back(usage);
    return usage;
  }
  std::vector<Usage> Take() { return std::move(found_); }

 private:
  Client& client_;
  const uint32_t depth_;
  const bool with_files_;
  const std::function<void(const absl::Status&)>& report_;
  std::set<InodeId> counted_;  // hard-linked files that were already counted
  std::vector<Usage> found_;
};

Json ToJson(const Usage& usage) {
  Json json;
  AddBytes(json, "path", usage.path);
  json["bytes"] = usage.bytes;
  json["files"] = usage.files;
  return json;
}

struct UsageArguments {
  std::vector<std::string> paths;
  bool sum = false, human = false, all = false, total = false;
  uint64_t block_bytes = 1;
  uint32_t depth = std::numeric_limits<uint32_t>::max();
};

ExitCode ShowUsage(const Context& context, const UsageArguments& arguments) {
  const std::vector<std::string> paths =
      arguments.paths.empty() ? std::vector<std::string>{"/"} : arguments.paths;
  const uint32_t depth = arguments.sum ? 0 : arguments.depth;
  Table table("rl");
  table.Add({"LENGTH", "PATH"});
  const auto size = [&arguments](uint64_t bytes) {
    return arguments.human ? HumanBytes(bytes) : StrCat(BlocksOf(bytes, arguments.block_bytes));
  };
  Failures failures(context);
  const auto report = [&failures](const absl::Status& status) { failures.Report(status); };
  bool any = false;
  Usage total{.path = "total"};
  const ExitCode code = context.RunForEachMatch(
      paths, [&](Client& client, const std::string& path, Output& output) -> absl::Status {
        APPENDFS_ASSIGN_OR_RETURN(const std::vector<Usage> found,
                                  MeasureUsage(client, path, depth, report, arguments.all));
        any = true;
        total.bytes += found.back().bytes;
        for (const Usage& usage : found) table.Add({size(usage.bytes), PrintableName(usage.path)});
        if (!output.json) return absl::OkStatus();
        Json json = ToJson(found.back());
        if (depth > 0) json["directories"] = Json::array();
        if (arguments.all) json["other_entries"] = Json::array();
        for (size_t i = 0; depth > 0 && i + 1 < found.size(); ++i)
          json[found[i].is_directory ? "directories" : "other_entries"].push_back(ToJson(found[i]));
        output.out << ToPrettyText(json) << "\n";
        return absl::OkStatus();
      });
  if (arguments.total) table.Add({size(total.bytes), total.path});
  if (any && !context.json) std::cout << table.Render() << std::flush;
  return failures.EndWith(code);
}

}  // namespace

absl::StatusOr<std::vector<Usage>> MeasureUsage(
    Client& client, const std::string& path, uint32_t depth,
    const std::function<void(const absl::Status&)>& report, bool with_files) {
  APPENDFS_ASSIGN_OR_RETURN(const Resolved top, Follow(client, path));
  if (top.status.type != v1::DIRECTORY)
    return std::vector<Usage>{
        {.path = path, .bytes = top.status.size, .files = 1, .is_directory = false}};
  Measurement measurement(client, depth, with_files, report);
  const Usage all = measurement.Measure(path, top.status, 0);
  std::vector<Usage> found = measurement.Take();
  if (found.empty()) found.push_back(all);  // the top directory is unreadable
  return found;
}

void AddUsageVerb(CLI::App& app, Context& context) {
  auto usage = std::make_shared<UsageArguments>();
  CLI::App* verb = AddVerb(app, context, "du", "Show the total length of the files in directories",
                           [&context, usage] { return ShowUsage(context, *usage); });
  verb->set_help_flag("--help", "Print this help message and exit");
  CLI::Option* sum =
      verb->add_flag("-s,--summarize", usage->sum, "Print only a total for each argument");
  verb->add_flag("-h,--human-readable", usage->human,
                 "Print sizes such as 64M or 2.0G instead of bytes");
  verb->add_option("-d,--max-depth", usage->depth, "Print directories only down to this depth")
      ->excludes(sum);
  verb->add_flag("-a,--all", usage->all, "Print files as well as directories")->excludes(sum);
  verb->add_flag("-c,--total", usage->total, "Also print the sum of all arguments");
  AddBlockSizeOptions(*verb, usage->block_bytes);
  verb->add_flag("-b,--bytes,--apparent-size")
      ->description("Ignored; sizes are always file lengths");
  context.ReadsPath(
      verb->add_option("PATH", usage->paths, "Directories, files or patterns (default: /)"));
}

}  // namespace appendfs::cli
