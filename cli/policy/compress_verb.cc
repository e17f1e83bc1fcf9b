#include <CLI/CLI.hpp>
#include <memory>
#include <optional>
#include <string>

#include "cli/policy/verbs.h"
#include "cli/policy/visible_rules.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/master_paths.h"
#include "cli/support/paths.h"
#include "cli/support/run_command.h"
#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

constexpr uint32_t kOn = 8, kMaxLevel = 19;  // the zstd level for "on", and the highest level

struct CompressArguments {
  std::string path, level;
};

// Parses a compression level. Returns 0 for "off", and nullopt for "inherit".
absl::StatusOr<std::optional<uint32_t>> ParseLevel(const std::string& text) {
  if (text == "inherit") return std::nullopt;
  if (text == "on") return kOn;
  if (text == "off") return 0;
  const absl::StatusOr<uint64_t> level = ParseCount(text);
  if (level.ok() && *level >= 1 && *level <= kMaxLevel) return static_cast<uint32_t>(*level);
  return MakeError(
      v1::INVALID,
      StrCat("'", text, "': expected on, off, inherit, or a zstd level from 1 to ", kMaxLevel));
}

std::string LevelName(uint32_t level) { return level == 0 ? "off" : StrCat(level); }

void PrintCompression(const v1::ListCompressionResponse& found, Output& output) {
  if (output.json) {
    Json list = Json::array();
    for (const v1::CompressionInfo& info : found.directories()) {
      Json json;
      AddBytes(json, "path", info.path());
      json["level"] = info.level();
      list.push_back(std::move(json));
    }
    output.out << ToPrettyText({{"directories", std::move(list)}, {"elsewhere", found.level()}})
               << "\n";
    return;
  }
  Table table("rl");
  table.Add({"LEVEL", "DIRECTORY"});
  for (const v1::CompressionInfo& info : found.directories())
    table.Add({LevelName(info.level()), PrintableName(info.path())});
  table.Add({LevelName(found.level()), "elsewhere (the 'compress' setting)"});
  output.out << table.Render();
}

absl::StatusOr<ExitCode> ShowCompression(const MasterAdminClient& master, const std::string& path,
                                         const Context& context, Output& output) {
  v1::ListCompressionRequest request;
  if (!path.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(*request.mutable_path(), MasterPaths(context).Find(path));
  }
  absl::StatusOr<v1::ListCompressionResponse> found = master.Call(std::move(request));
  if (!found.ok()) return path.empty() ? found.status() : WithPath(path, found.status());
  APPENDFS_RETURN_IF_ERROR(KeepVisibleRules(context, *found->mutable_directories()));
  PrintCompression(*found, output);
  return ExitCode::kDone;
}

absl::StatusOr<ExitCode> SetCompression(const MasterAdminClient& master,
                                        const CompressArguments& arguments, const Context& context,
                                        Output& output) {
  v1::SetCompressionRequest request;
  APPENDFS_ASSIGN_OR_RETURN(*request.mutable_path(), MasterPaths(context).Find(arguments.path));
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<uint32_t> level, ParseLevel(arguments.level));
  if (level) request.set_level(*level);
  const absl::Status status = master.Call(std::move(request)).status();
  if (!status.ok()) return WithPath(arguments.path, status);
  return ShowCompression(master, arguments.path, context, output);
}

}  // namespace

void AddCompressVerb(CLI::App& app, Context& context) {
  auto arguments = std::make_shared<CompressArguments>();
  CLI::App* compress =
      AddVerb(app, context, "compress", "Show or set the compression level of a directory",
              [&context, arguments] {
                const bool changes = !arguments->level.empty();
                const auto run = [&](const MasterAdminClient& master, Output& output) {
                  return changes ? SetCompression(master, *arguments, context, output)
                                 : ShowCompression(master, arguments->path, context, output);
                };
                return changes ? RunMutatingCommand(context, run) : RunAdminCommand(context, run);
              });
  context.ChangesPath(compress->add_option(
      "DIR", arguments->path, "Directory (default: list all directories that have a level)"));
  compress->add_option(
      "LEVEL", arguments->level,
      "on, off, a zstd level (1 to 19; on is 8), or inherit to use the parent's level");
}

}  // namespace appendfs::cli
