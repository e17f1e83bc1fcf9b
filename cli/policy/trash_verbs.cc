#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <set>

#include "absl/functional/function_ref.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "cli/policy/trash_access.h"
#include "cli/policy/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/parse.h"
#include "cli/support/paths.h"
#include "cli/support/run_command.h"
#include "client/follow/path_pattern.h"
#include "client/meta/path.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/util/backoff.h"
#include "common/util/path_prefix.h"
#include "common/util/plural.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

std::string SizeOf(const v1::TrashedFile& file) {
  return (file.is_lower_bound() ? ">" : "") + HumanBytes(file.bytes());
}

Json ToJson(const v1::TrashedFile& file) {
  Json json{{"id", file.inode()}};
  AddBytes(json, "path", file.path());
  json["bytes"] = file.bytes();
  json["is_lower_bound"] = file.is_lower_bound();
  json["deleted"] = IsoTime(file.deleted_ns());
  json["deleted_by"] = file.deleted_by();
  if (file.until_ns() != 0)
    json["kept_until"] = IsoTime(file.until_ns());
  else
    json["open_by"] = std::vector<std::string>(file.open_by().begin(), file.open_by().end());
  return json;
}

std::string DescribeOpeners(const v1::TrashedFile& file) {
  if (file.open_by().empty()) return "unknown";
  const int more = static_cast<int>(file.openers()) - file.open_by_size();
  return StrCat(EscapeControls(absl::StrJoin(file.open_by(), ", ")),
                more > 0 ? StrCat(" and ", more, " more") : "");
}

// Formats a duration as `trash keep` accepts it: "7d", "36h", "90s".
std::string KeepText(uint64_t seconds) {
  if (seconds == 0) return "off";
  if (seconds % 86'400 == 0) return StrCat(seconds / 86'400, "d");
  if (seconds % 3600 == 0) return StrCat(seconds / 3600, "h");
  return StrCat(seconds, "s");
}

absl::StatusOr<std::string> PathOrAll(const std::string& path) {
  if (path.empty()) return path;
  return NormalizePath(path);
}

// Which of the removed files that are still open a listing has.
enum class OpenFiles { kRestorable, kAll };

// Returns the permission checks for `trash ls`, or null if the user sees all files.
absl::StatusOr<std::unique_ptr<TrashAccess>> AccessForListing(const Context& context) {
  APPENDFS_ASSIGN_OR_RETURN(const bool sees_all, MaySeeAllNames(context));
  if (sees_all) return nullptr;
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<Client> client, context.Connect());
  return std::make_unique<TrashAccess>(std::move(client));
}

// Returns the permission checks for `trash restore`, or null if the user may restore any file. A
// restore can expose contents, so of an open cluster's users only the owner of "/" is exempt.
absl::StatusOr<std::unique_ptr<TrashAccess>> AccessForRestoring(const Context& context) {
  APPENDFS_ASSIGN_OR_RETURN(const bool is_exempt, IsExemptFromModes(context));
  if (is_exempt) return nullptr;
  APPENDFS_ASSIGN_OR_RETURN(const bool operates, MaySeeAllNames(context));
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<Client> client, context.Connect());
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus root, client->Stat(client->root()));
  if (operates && root.uid == geteuid()) return nullptr;
  return std::make_unique<TrashAccess>(std::move(client));
}

absl::Status KeepVisibleFiles(TrashAccess& access, const std::string& typed,
                              v1::ListTrashResponse& page) {
  google::protobuf::RepeatedPtrField<v1::TrashedFile> all;
  all.Swap(page.mutable_files());
  for (v1::TrashedFile& file : all) {
    APPENDFS_ASSIGN_OR_RETURN(const bool is_visible, access.MaySee(file, typed));
    if (is_visible) *page.add_files() = std::move(file);
  }
  return absl::OkStatus();
}

// Calls `visit` for each page of trashed files at or below `path`. Unless `access` is null, the
// pages have only the files that the user may see.
absl::Status ForEachPage(const MasterAdminClient& master, TrashAccess* access,
                         const std::string& path, OpenFiles open,
                         absl::FunctionRef<void(v1::ListTrashResponse&)> visit) {
  v1::ListTrashRequest request;
  request.set_path(path);
  request.set_include_open(true);
  request.set_include_unrestorable(open == OpenFiles::kAll);
  request.set_include_modes(access != nullptr);
  do {
    APPENDFS_ASSIGN_OR_RETURN(v1::ListTrashResponse page, master.Call(request));
    request.set_after(page.next());
    if (access) APPENDFS_RETURN_IF_ERROR(KeepVisibleFiles(*access, path, page));
    visit(page);
  } while (!request.after().empty());
  return absl::OkStatus();
}

// The removed files that use space because they are still open.
struct HeldFiles {
  std::map<uint64_t, v1::TrashedFile> by_inode;

  uint64_t Bytes() const {
    uint64_t bytes = 0;
    for (const auto& [inode, file] : by_inode) bytes += file.bytes();
    return bytes;
  }
  Json AsJson() const {
    Json files = Json::array();
    for (const auto& [inode, file] : by_inode) files.push_back(ToJson(file));
    return files;
  }
  void Print(std::ostream& out) const {
    if (by_inode.empty()) return;
    Table table("rrlll");
    table.Add({"ID", "SIZE", "DELETED", "PATH", "OPEN BY"});
    for (const auto& [inode, file] : by_inode)
      table.Add({StrCat(inode), SizeOf(file), LocalTime(file.deleted_ns()),
                 PrintableName(file.path()), DescribeOpeners(file)});
    out << "\nremoved, but still open: " << Counted(by_inode.size(), "file") << ", "
        << HumanBytes(Bytes()) << "\n"
        << table.Render();
  }
};

absl::StatusOr<ExitCode> List(const MasterAdminClient& master, const std::string& below,
                              const Context& context, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(std::string path, PathOrAll(below));
  APPENDFS_ASSIGN_OR_RETURN(const auto access, AccessForListing(context));
  Json files = Json::array();
  Table table("rrlll");
  table.Add({"ID", "SIZE", "DELETED", "KEPT UNTIL", "PATH"});
  uint64_t keep_seconds = 0, bytes = 0, count = 0;
  bool is_lower_bound = false;
  HeldFiles held;
  APPENDFS_RETURN_IF_ERROR(
      ForEachPage(master, access.get(), path, OpenFiles::kAll, [&](auto& page) {
        keep_seconds = page.keep_seconds();
        for (const v1::TrashedFile& file : page.files()) {
          if (file.until_ns() == 0) {
            held.by_inode[file.inode()] = file;
            continue;
          }
          held.by_inode.erase(file.inode());  // it may have been closed between two pages
          ++count;
          bytes += file.bytes();
          is_lower_bound |= file.is_lower_bound();
          if (output.json)
            files.push_back(ToJson(file));
          else
            table.Add({StrCat(file.inode()), SizeOf(file), LocalTime(file.deleted_ns()),
                       LocalTime(file.until_ns()), PrintableName(file.path())});
        }
      }));
  if (output.json) {
    output.out << ToPrettyText({{"keep_seconds", keep_seconds},
                                {"bytes", bytes},
                                {"files", files},
                                {"open_bytes", held.Bytes()},
                                {"open_files", held.AsJson()}})
               << "\n";
    return ExitCode::kDone;
  }
  if (count > 0) output.out << table.Render();
  output.out
      << Counted(count, "file") << (is_lower_bound ? ", >" : ", ") << HumanBytes(bytes) << "; "
      << (keep_seconds == 0
              ? StrCat(count > 0 ? "other " : "",
                       "removed files are not kept: enable the trash with 'appendfs trash keep 7d'")
              : StrCat("removed files are kept for ", KeepText(keep_seconds)))
      << "\n";
  held.Print(output.out);
  return ExitCode::kDone;
}

// A hidden file gives the same error as a missing one, so that its name cannot be guessed.
std::string_view HiddenFileHint(const TrashAccess* access) {
  return access ? ", or hidden from you by the permissions of its directories" : "";
}

// Returns the trashed file with this inode, or NO_ENTRY.
absl::StatusOr<v1::TrashedFile> FindRemoved(const MasterAdminClient& master, TrashAccess* access,
                                            uint64_t inode) {
  v1::TrashedFile found;
  APPENDFS_RETURN_IF_ERROR(ForEachPage(master, access, "", OpenFiles::kRestorable, [&](auto& page) {
    for (const v1::TrashedFile& file : page.files())
      if (file.inode() == inode) found = file;
  }));
  if (!found.path().empty()) return found;
  return MakeError(v1::NO_ENTRY,
                   StrCat("inode ", inode, " is not in the trash", HiddenFileHint(access)));
}

absl::StatusOr<v1::RestoreTrashResponse> RestoreOne(const MasterAdminClient& master,
                                                    TrashAccess* access,
                                                    const v1::TrashedFile& file,
                                                    const std::string& target) {
  if (access) APPENDFS_RETURN_IF_ERROR(access->MayRestore(file, target));
  v1::RestoreTrashRequest request;
  request.set_inode(file.inode());
  request.set_path(target);
  return master.Call(std::move(request));
}

// A directory is recreated as the first restored file has last seen it. The other files keep their
// order.
std::vector<v1::TrashedFile> LastRemovedOfEachDirectoryFirst(std::vector<v1::TrashedFile> files) {
  const auto directory_of = [](const v1::TrashedFile& file) {
    return file.path().substr(0, file.path().rfind('/'));
  };
  std::map<std::string, uint64_t> last_removed;
  for (const v1::TrashedFile& file : files) {
    uint64_t& last = last_removed[directory_of(file)];
    last = std::max(last, file.deleted_ns());
  }
  std::ranges::stable_sort(files, std::greater(), [&](const v1::TrashedFile& file) {
    return last_removed[directory_of(file)] == file.deleted_ns() ? file.deleted_ns() : 0;
  });
  return files;
}

struct RestoreOptions {
  std::string what, to;
};

absl::StatusOr<ExitCode> Restore(const MasterAdminClient& master, const RestoreOptions& options,
                                 const Context& context, Output& output) {
  APPENDFS_ASSIGN_OR_RETURN(std::string to, PathOrAll(options.to));
  APPENDFS_ASSIGN_OR_RETURN(const auto access, AccessForRestoring(context));
  // "--to DIR/" names a directory even if it does not exist yet.
  const bool is_to_directory = !to.empty() && RequiresDirectory(options.to);
  std::vector<v1::TrashedFile> files;
  uint64_t inode = 0;
  std::string path;
  if (absl::SimpleAtoi(options.what, &inode)) {
    files.emplace_back().set_inode(inode);
    // Finding the file's path takes a scan of the whole trash.
    if (access || is_to_directory) {
      APPENDFS_ASSIGN_OR_RETURN(files[0], FindRemoved(master, access.get(), inode));
    }
  } else {
    APPENDFS_ASSIGN_OR_RETURN(path, NormalizePath(options.what));
    std::vector<v1::TrashedFile> removed;
    APPENDFS_RETURN_IF_ERROR(
        ForEachPage(master, access.get(), path, OpenFiles::kRestorable, [&](auto& page) {
          std::move(page.mutable_files()->begin(), page.mutable_files()->end(),
                    std::back_inserter(removed));
        }));
    if (RequiresDirectory(options.what))
      std::erase_if(removed, [&](const v1::TrashedFile& file) { return file.path() == path; });
    files = ChooseToRestore(path, removed);
    if (files.empty())
      return MakeError(v1::NO_ENTRY, StrCat(PrintableName(path), ": not in the trash",
                                            HiddenFileHint(access.get()),
                                            "; 'appendfs trash ls' lists its contents"));
  }

  // With --to, a directory keeps its structure below the new path.
  const bool tree = files.size() > 1 || (!path.empty() && files[0].path() != path);
  if (HasWildcard(to)) {
    APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<Client> client, context.Connect());
    APPENDFS_RETURN_IF_ERROR(
        CheckNewDirectory(*client, tree || is_to_directory ? to : Split(to).parent));
  }
  if (!tree && is_to_directory) to = Join(to, Split(files[0].path()).name);
  Json restored = Json::array();
  ExitCode first = ExitCode::kDone;
  std::set<std::string> notes;
  for (const v1::TrashedFile& file : LastRemovedOfEachDirectoryFirst(std::move(files))) {
    const std::string target =
        tree && !to.empty() ? Join(to, file.path().substr(path == "/" ? 1 : path.size() + 1)) : to;
    const auto answer = RestoreOne(master, access.get(), file, target);
    if (!answer.ok()) {
      absl::Status why = answer.status();
      if (path.empty() && HasReason(why, v1::NO_ENTRY))
        why = MakeError(v1::NO_ENTRY, StrCat(FromAbsl(why.message()), "; write /", options.what,
                                             " for a file of that name"));
      const ExitCode code = context.Report(why);
      if (first == ExitCode::kDone) first = code;
      continue;
    }
    Json json{{"id", answer->inode()}};
    AddBytes(json, "path", answer->path());
    restored.push_back(std::move(json));
    if (!output.json) output.out << "restored " << PrintableName(answer->path()) << "\n";
    for (const std::string& note : answer->notes())
      if (notes.insert(note).second) context.Warn(note);
  }
  std::sort(restored.begin(), restored.end(),
            [](const Json& a, const Json& b) { return a["path"] < b["path"]; });
  if (output.json) output.out << ToPrettyText({{"restored", restored}, {"notes", notes}}) << "\n";
  return first;
}

struct PurgeOptions {
  std::string path, older_than;
  bool all = false;
};

// Paths in the trash may no longer exist, so they are matched as text. A purge cannot be undone, so
// this rejects paths that would select more after normalization than the user typed.
absl::Status CheckPathToPurge(const MasterAdminClient& master, const std::string& typed,
                              const Context& context) {
  if (EndsInDots(typed) || HasDotDot(typed))
    return WithPath(
        typed,
        MakeError(v1::INVALID, "refusing to purge '.' or a path with '..'; name the directory"));
  if (!RequiresDirectory(typed)) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, NormalizePath(typed));
  APPENDFS_ASSIGN_OR_RETURN(const auto access, AccessForListing(context));
  bool is_file = false;
  APPENDFS_RETURN_IF_ERROR(
      ForEachPage(master, access.get(), path, OpenFiles::kAll, [&](auto& page) {
        for (const v1::TrashedFile& file : page.files()) is_file |= file.path() == path;
      }));
  if (!is_file) return absl::OkStatus();
  return WithPath(typed,
                  MakeError(v1::NOT_DIRECTORY,
                            "the trash has a file of this name; leave out the slash to purge "
                            "that file too"));
}

struct FilesLeft {
  v1::TrashedFile first;
  uint64_t count = 0;
};
struct PurgeResult {
  uint64_t purged = 0;
  FilesLeft open, retained;
  uint64_t without_path = 0;  // open files that may or may not have been below the path
};

absl::StatusOr<PurgeResult> PurgeOnce(const MasterAdminClient& master,
                                      v1::PurgeTrashRequest request) {
  PurgeResult result;
  do {
    APPENDFS_ASSIGN_OR_RETURN(const v1::PurgeTrashResponse step, master.Call(request));
    request.set_after(step.next());
    result.purged += step.files();
    for (const v1::TrashedFile& file : step.left()) {
      if (!IsAtOrBelow(file.path(), request.path())) {
        ++result.without_path;
        continue;
      }
      FilesLeft& left = file.until_ns() == 0 ? result.open : result.retained;
      if (left.count++ == 0) left.first = file;
    }
  } while (!request.after().empty());
  return result;
}

std::string DescribeFilesLeft(const FilesLeft& left) {
  const auto& [first, count] = left;
  const std::string subject =
      StrCat("not purged: ", PrintableName(first.path()),
             count > 1 ? StrCat(" and ", Counted(count - 1, "other file")) : "");
  if (first.until_ns() != 0)
    return StrCat(subject, ": under retention; the trash purges a file when that has ended");
  if (first.open_by().empty())
    return StrCat(
        subject,
        ": possibly still open, after a failover or for the archive; try again in a few minutes");
  return StrCat(subject, ": still open by ", DescribeOpeners(first),
                "; close it, or restore it, run 'appendfs rotate --now' on it, and remove and "
                "purge the rotated file");
}

absl::StatusOr<ExitCode> Purge(const MasterAdminClient& master, const PurgeOptions& options,
                               const Context& context, Output& output) {
  if (options.path.empty() && options.older_than.empty() && !options.all)
    return MakeError(v1::INVALID, "purge deletes permanently: give a PATH, --older-than or --all");
  APPENDFS_RETURN_IF_ERROR(CheckPathToPurge(master, options.path, context));
  v1::PurgeTrashRequest request;
  APPENDFS_ASSIGN_OR_RETURN(*request.mutable_path(), PathOrAll(options.path));
  if (!options.older_than.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const auto older_than,
                              ParseDurationWithUnit("--older-than", options.older_than));
    request.set_older_than_ms(older_than.count());
  }
  // An operator who names a path wants those files gone. A routine purge must not fail for the
  // temporary file of some program.
  const bool needs_all = !options.path.empty() && options.older_than.empty();
  // A mount reports a close with a delay.
  constexpr Duration kPauseLimit = std::chrono::seconds(2);
  Backoff backoff(std::chrono::milliseconds(100), kPauseLimit);
  uint64_t files = 0;
  PurgeResult result;
  do {
    APPENDFS_ASSIGN_OR_RETURN(result, PurgeOnce(master, request));
    files += result.purged;
  } while (needs_all && result.open.count != 0 && backoff.next() < kPauseLimit &&
           backoff.Pause(kPauseLimit));
  if (output.json)
    output.out << ToPrettyText({{"purged", files}}) << "\n";
  else
    output.out << "purged " << Counted(files, "file") << "\n";
  if (result.without_path != 0)
    context.Warn(StrCat("not purged: ", Counted(result.without_path, "open file"),
                        " whose former path is unknown; see 'appendfs trash ls'"));
  if (needs_all && files + result.open.count + result.retained.count + result.without_path == 0)
    context.Warn(StrCat("the trash has nothing at ", PrintableName(request.path()),
                        "; if its directory was renamed or it had a hard link, 'appendfs trash ls' "
                        "may show it under another path"));
  ExitCode code = ExitCode::kDone;
  for (const FilesLeft& left : {result.open, result.retained}) {
    if (left.count == 0) continue;
    const std::string message = DescribeFilesLeft(left);
    if (needs_all)
      code = context.Report(MakeError(v1::NOT_PERMITTED, message));
    else
      context.Warn(message);
  }
  return code;
}

absl::StatusOr<ExitCode> Keep(const MasterAdminClient& master, const std::string& time,
                              Output& output) {
  std::chrono::milliseconds keep{};
  if (time != "off") {
    APPENDFS_ASSIGN_OR_RETURN(keep, ParseDurationWithUnit("trash keep", time));
    if (keep < std::chrono::seconds(1))
      return MakeError(v1::INVALID,
                       "the duration must be at least 1s, or 'off' to disable the trash");
  }
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(keep);
  v1::SetTrashRequest request;
  request.set_keep_seconds(seconds.count());
  APPENDFS_RETURN_IF_ERROR(master.Call(std::move(request)).status());
  if (output.json)
    output.out << ToPrettyText({{"keep_seconds", seconds.count()}}) << "\n";
  else if (time == "off")
    output.out << "files removed from now on are deleted immediately\n";
  else
    output.out << "files removed from now on are kept for " << KeepText(seconds.count()) << "\n";
  return ExitCode::kDone;
}

}  // namespace

std::vector<v1::TrashedFile> ChooseToRestore(const std::string& path,
                                             const std::vector<v1::TrashedFile>& removed) {
  std::map<std::string, v1::TrashedFile> newest;
  for (const v1::TrashedFile& file : removed) {
    v1::TrashedFile& known = newest[file.path()];
    if (file.deleted_ns() >= known.deleted_ns()) known = file;
  }
  if (auto exact = newest.find(path); exact != newest.end()) return {exact->second};
  std::vector<v1::TrashedFile> chosen;
  for (auto& [name, file] : newest) chosen.push_back(std::move(file));
  return chosen;
}

void AddTrashVerbs(CLI::App& app, Context& context) {
  CLI::App* trash = app.add_subcommand("trash", "List, restore or purge removed files");
  trash->fallthrough();
  trash->require_subcommand(1);

  auto below = std::make_shared<std::string>();
  CLI::App* list = AddVerb(*trash, context, "ls", "List the files in the trash", [&context, below] {
    return RunAdminCommand(context, [&](const MasterAdminClient& master, Output& output) {
      return List(master, *below, context, output);
    });
  });
  context.ReadsPath(
      list->add_option("PATH", *below, "Limit to this original file or directory path"));

  auto restore = std::make_shared<RestoreOptions>();
  CLI::App* back = AddVerb(
      *trash, context, "restore", "Restore a file or a whole directory", [&context, restore] {
        return RunMutatingCommand(context, [&](const MasterAdminClient& master, Output& output) {
          return Restore(master, *restore, context, output);
        });
      });
  context
      .ChangesPath(
          back->add_option("ID|PATH", restore->what, "ID from 'trash ls', or the original path"))
      ->required();
  context.ChangesPath(back->add_option("--to", restore->to,
                                       "Restore to this path, or into this existing directory"));

  auto purge = std::make_shared<PurgeOptions>();
  CLI::App* gone = AddVerb(
      *trash, context, "purge", "Permanently delete files from the trash", [&context, purge] {
        return RunMutatingCommand(context, [&](const MasterAdminClient& master, Output& output) {
          return Purge(master, *purge, context, output);
        });
      });
  context.ChangesPath(
      gone->add_option("PATH", purge->path, "Limit to this original file or directory path"));
  gone->add_option("--older-than", purge->older_than,
                   "Purge only files removed at least this long ago, such as 7d or 12h");
  gone->add_flag("--all", purge->all, "Purge the whole trash");

  auto time = std::make_shared<std::string>();
  CLI::App* keep =
      AddVerb(*trash, context, "keep", "Set how long removed files are kept", [&context, time] {
        return RunMutatingCommand(context, [&](const MasterAdminClient& master, Output& output) {
          return Keep(master, *time, output);
        });
      });
  keep->add_option("TIME", *time, "Duration such as 7d or 12h, or off to delete files immediately")
      ->required();
}

}  // namespace appendfs::cli
