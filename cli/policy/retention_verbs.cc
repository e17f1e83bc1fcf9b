#include <CLI/CLI.hpp>
#include <chrono>
#include <memory>
#include <thread>

#include "cli/policy/verbs.h"
#include "cli/policy/visible_rules.h"
#include "cli/support/access.h"
#include "cli/support/confirm.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/master_paths.h"
#include "cli/support/parse.h"
#include "cli/support/paths.h"
#include "cli/support/run_command.h"
#include "common/str_cat.h"
#include "common/util/path_prefix.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

constexpr auto kRetentionPollInterval = std::chrono::milliseconds(200);

struct RetainArguments {
  std::string path, keep, seal_after;
  bool confirmed = false;
  bool changes() const { return !keep.empty() || !seal_after.empty(); }
};

// Parses a duration into seconds. Returns 0 for "off".
absl::StatusOr<uint64_t> ParseSeconds(std::string_view name, const std::string& text) {
  if (text == "off") return 0;
  APPENDFS_ASSIGN_OR_RETURN(const std::chrono::milliseconds time,
                            ParseDurationWithUnit(name, text));
  if (time < std::chrono::seconds(1))
    return MakeError(v1::INVALID, "the duration must be at least 1s, or 'off'");
  return std::chrono::duration_cast<std::chrono::seconds>(time).count();
}

absl::StatusOr<v1::GetRetentionResponse> RetentionAt(const MasterAdminClient& master,
                                                     const std::string& path) {
  v1::GetRetentionRequest request;
  request.set_path(path);
  return master.Call(std::move(request));
}

// Waits until the master has applied the policy to everything below the directory.
absl::StatusOr<v1::GetRetentionResponse> AwaitPolicyApplied(const MasterAdminClient& master,
                                                            const std::string& path) {
  while (true) {
    APPENDFS_ASSIGN_OR_RETURN(v1::GetRetentionResponse retention, RetentionAt(master, path));
    bool counting = false;
    for (const v1::RetentionInfo& directory : retention.directories())
      counting |= directory.path() == path && directory.counting();
    if (!counting) return retention;
    std::this_thread::sleep_for(kRetentionPollInterval);
  }
}

// Confirms a period that protects existing files for longer, because operators cannot undo that.
absl::Status ConfirmRetention(const MasterAdminClient& master, const Context& context,
                              const std::string& path, uint64_t keep_seconds) {
  const absl::StatusOr<v1::GetRetentionResponse> before = RetentionAt(master, path);
  if (!before.ok()) return WithPath(path, before.status());
  bool is_longer = keep_seconds != 0 && !before->has_file();
  for (const v1::RetentionInfo& directory : before->directories())
    is_longer &= !IsAtOrBelow(path, directory.path()) || directory.keep_seconds() < keep_seconds;
  if (!is_longer) return absl::OkStatus();
  if (const absl::StatusOr<std::unique_ptr<Client>> client = context.Connect(); client.ok()) {
    const absl::StatusOr<Resolved> directory = FollowWithoutSize(**client, path);
    if (directory.ok() && directory->status.size == 0) return absl::OkStatus();
  }
  return WarnAndConfirm(
      context,
      StrCat("the files in ", PrintableName(path), " cannot be deleted for ",
             DurationToString(keep_seconds * 1000),
             " after their last append, and only root on a master can undo that; to delete old "
             "files use 'appendfs expire', and to skip this warning --yes"));
}

absl::StatusOr<ExitCode> Retain(const MasterAdminClient& master, const RetainArguments& arguments,
                                const Context& context, Output& output) {
  std::string path;
  if (!arguments.path.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(path, MasterPaths(context).Find(arguments.path));
  }
  if (arguments.changes()) {
    v1::SetRetentionRequest request;
    request.set_path(path);
    if (!arguments.keep.empty()) {
      APPENDFS_ASSIGN_OR_RETURN(const uint64_t keep, ParseSeconds("the period", arguments.keep));
      if (!arguments.confirmed)
        APPENDFS_RETURN_IF_ERROR(ConfirmRetention(master, context, path, keep));
      request.set_keep_seconds(keep);
    }
    if (!arguments.seal_after.empty()) {
      APPENDFS_ASSIGN_OR_RETURN(const uint64_t seal_after,
                                ParseSeconds("--seal-after", arguments.seal_after));
      request.set_seal_after_seconds(seal_after);
    }
    const absl::Status status = master.Call(std::move(request)).status();
    if (!status.ok()) return WithPath(arguments.path, status);
  }
  absl::StatusOr<v1::GetRetentionResponse> retention =
      arguments.changes() ? AwaitPolicyApplied(master, path) : RetentionAt(master, path);
  if (!retention.ok()) return WithPath(arguments.path, retention.status());
  APPENDFS_RETURN_IF_ERROR(KeepVisibleRules(context, *retention->mutable_directories()));
  PrintRetention(*retention, output);
  return ExitCode::kDone;
}

// Sealing blocks appends permanently, so it requires write permission, as appending does. Returns
// the client with which to check that, or null for root and operators, which are exempt.
absl::StatusOr<std::unique_ptr<Client>> ConnectToCheckModes(const Context& context) {
  APPENDFS_ASSIGN_OR_RETURN(const bool is_exempt, IsExemptFromModes(context));
  if (is_exempt) return std::unique_ptr<Client>();
  return context.Connect();
}

absl::StatusOr<std::string> FindWritable(Client& client, const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(Resolved file, FollowWithoutSize(client, path));
  APPENDFS_RETURN_IF_ERROR(MayOpen(file.status, Access::kWrite, path));
  return std::move(file.path);
}

// Seals one file and returns its final length. `user` is from `ConnectToCheckModes`.
absl::StatusOr<uint64_t> SealOne(const MasterAdminClient& master, Client* user, MasterPaths& paths,
                                 const std::string& path) {
  v1::SealFileRequest request;
  APPENDFS_ASSIGN_OR_RETURN(*request.mutable_path(),
                            user ? FindWritable(*user, path) : paths.Find(path));
  const absl::StatusOr<v1::SealFileResponse> sealed = master.Call(std::move(request));
  if (!sealed.ok()) return WithPath(path, sealed.status());
  return sealed->bytes();
}

absl::StatusOr<ExitCode> Seal(const MasterAdminClient& master,
                              const std::vector<std::string>& paths, const Context& context,
                              Output& output) {
  Json list = Json::array();
  ExitCode first = ExitCode::kDone;
  MasterPaths master_paths(context);
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<Client> user, ConnectToCheckModes(context));
  for (const std::string& path : paths) {
    const absl::StatusOr<uint64_t> bytes = SealOne(master, user.get(), master_paths, path);
    if (!bytes.ok()) {
      const ExitCode code = context.Report(bytes.status());
      if (first == ExitCode::kDone) first = code;
      continue;
    }
    Json json{{"bytes", *bytes}};
    AddBytes(json, "path", path);
    list.push_back(std::move(json));
    if (!output.json)
      output.out << "sealed " << PrintableName(path) << " at " << *bytes << " bytes\n";
  }
  if (output.json) output.out << ToPrettyText({{"sealed", list}}) << "\n";
  return first;
}

std::string DescribeRetention(const v1::FileRetention& file) {
  std::string text = file.sealed() ? "sealed" : file.open() ? "open to appends" : "idle";
  if (file.left_seconds() != 0)
    text += StrCat(", retained for another ", DurationToString(file.left_seconds() * 1000));
  return text;
}

}  // namespace

void PrintRetention(const v1::GetRetentionResponse& retention, Output& output) {
  Json directories = Json::array();
  Table table("rrll");
  table.Add({"RETAINED FOR", "SEALED AFTER", "", "DIRECTORY"});
  for (const v1::RetentionInfo& directory : retention.directories()) {
    Json json;
    AddBytes(json, "path", directory.path());
    json["keep_seconds"] = directory.keep_seconds();
    json["seal_after_seconds"] = directory.seal_after_seconds();
    json["counting"] = directory.counting();
    directories.push_back(std::move(json));
    table.Add(
        {directory.keep_seconds() == 0 ? "off" : DurationToString(directory.keep_seconds() * 1000),
         directory.seal_after_seconds() == 0
             ? "never"
             : DurationToString(directory.seal_after_seconds() * 1000),
         directory.counting() ? "counting" : "", PrintableName(directory.path())});
  }
  if (output.json) {
    Json json{{"directories", directories}};
    if (retention.has_file())
      json["file"] = {{"open", retention.file().open()},
                      {"sealed", retention.file().sealed()},
                      {"left_seconds", retention.file().left_seconds()}};
    output.out << ToPrettyText(json) << "\n";
    return;
  }
  if (retention.directories().empty())
    output.out << "no retention policy applies\n";
  else
    output.out << table.Render();
  if (retention.has_file())
    output.out << "the file is " << DescribeRetention(retention.file()) << "\n";
}

void AddRetentionVerbs(CLI::App& app, Context& context) {
  const auto add_local = [&context](CLI::App& verb) {
    verb.add_flag("--local", context.local,
                  "Use the local socket of the master on this machine, which must be the leader; "
                  "lets root shorten or remove retention");
  };
  auto arguments = std::make_shared<RetainArguments>();
  CLI::App* retain = AddVerb(app, context, "retain",
                             "Show or set retention (WORM), which protects files from deletion",
                             [&context, arguments] {
                               return RunMutatingCommand(
                                   context,
                                   [&](const MasterAdminClient& master, Output& output) {
                                     return Retain(master, *arguments, context, output);
                                   },
                                   arguments->changes());
                             });
  context.ChangesPath(retain->add_option(
      "DIR", arguments->path, "Directory; without TIME, show the policies that apply to it"));
  retain->add_option("TIME", arguments->keep,
                     "Retention period after a file's last append, such as 365d, or off");
  retain->add_option(
      "--seal-after", arguments->seal_after,
      "Seal files automatically this long after their last append, such as 1d, or off; "
      "also works without a retention period");
  retain->add_flag("--yes", arguments->confirmed, "Retain existing files without a question");
  add_local(*retain);

  auto paths = std::make_shared<std::vector<std::string>>();
  CLI::App* seal = AddVerb(
      app, context, "seal", "Make the contents of files immutable: reject all further appends",
      [&context, paths] {
        return RunMutatingCommand(context, [&](const MasterAdminClient& master, Output& output) {
          return Seal(master, *paths, context, output);
        });
      });
  context.ChangesPath(seal->add_option("FILE", *paths, "Files to seal"))->required();
}

}  // namespace appendfs::cli
