#include <unistd.h>

#include <CLI/CLI.hpp>
#include <atomic>
#include <iostream>
#include <ranges>
#include <set>
#include <span>

#include "cli/files/verbs.h"
#include "cli/support/access.h"
#include "cli/support/format.h"
#include "cli/support/globs.h"
#include "cli/support/json.h"
#include "cli/support/local_io.h"
#include "cli/support/parse.h"
#include "cli/support/path_walk.h"
#include "cli/support/paths.h"
#include "client/meta/path.h"
#include "client/search/ordered_jobs.h"
#include "common/str_cat.h"
#include "common/util/plural.h"

namespace appendfs::cli {
namespace {

constexpr uint32_t kRemovalPageSize = 1000;
// Removals that are sent together share the master's commits.
constexpr int kConcurrentRemovals = 16;

// Removes the contents of a directory recursively. An entry that cannot be removed is reported and
// stays, together with its ancestors.
class Removal {
 public:
  Removal(Client& client, const RemoveOptions& options,
          const std::function<void(const absl::Status&)>& report)
      : client_(client), options_(options), report_(report) {}

  uint64_t removed() const { return removed_; }
  const absl::Status& first_failure() const { return first_failure_; }

  // Empties the directory and returns true on success. The listing restarts when it reaches the
  // end, so that entries created concurrently are removed too.
  bool RemoveContents(InodeId directory, const std::string& path) {
    bool all = true;
    for (std::string after; all || !after.empty();) {
      const absl::StatusOr<DirectoryPage> page =
          client_.ReadDirectory(directory, after, kRemovalPageSize, false);
      if (!page.ok()) return Fail(WithPath(path, page.status()));
      if (page->entries.empty() && after.empty()) return true;
      // As in rm(1), an empty directory can be removed without read permission.
      if (const absl::Status allowed = MayList(client_, directory, path); !allowed.ok())
        return Fail(allowed);
      const auto are_files = [](const DirectoryEntry& a, const DirectoryEntry& b) {
        return a.type != v1::DIRECTORY && b.type != v1::DIRECTORY;
      };
      for (const auto entries : page->entries | std::views::chunk_by(are_files)) {
        all &= entries.front().type == v1::DIRECTORY
                   ? RemoveDirectory({directory, path, entries.front().name}, entries.front().inode)
                   : RemoveFiles(directory, path, entries);
        if (master_down_) return false;
      }
      after = page->end || page->entries.empty() ? "" : page->entries.back().name;
    }
    return false;
  }

 private:
  bool RemoveDirectory(const ParentEntry& location, InodeId inode) {
    const std::string path = Join(location.parent_path, location.name);
    absl::Status status = MayRemove(client_, location);
    if (status.ok() && !RemoveContents(inode, path)) return false;
    if (status.ok()) status = client_.RemoveDirectory(location.parent, location.name);
    return Count(path, /*is_directory=*/true, status);
  }
  bool RemoveFiles(InodeId directory, const std::string& path,
                   std::span<const DirectoryEntry> files) {
    std::atomic<bool> is_down = false;
    OrderedJobs<std::pair<size_t, absl::Status>> jobs(
        files.size(), kConcurrentRemovals, [&](size_t i, auto give) {
          if (is_down) return;
          absl::Status status = MayRemove(client_, {directory, path, files[i].name});
          if (status.ok()) status = client_.Unlink(directory, files[i].name);
          if (IsTransient(status)) is_down = true;
          give({i, std::move(status)});
        });
    bool all = true;
    while (const auto result = jobs.Next())
      if (const auto& [i, status] = *result; !(master_down_ && IsTransient(status)))
        all &= Count(Join(path, files[i].name), /*is_directory=*/false, status);
    return all;
  }
  bool Count(const std::string& path, bool is_directory, const absl::Status& status) {
    if (!status.ok() && !HasReason(status, v1::NO_ENTRY)) return Fail(WithPath(path, status));
    ++removed_;
    if (options_.on_removed) options_.on_removed(path, is_directory);
    return true;
  }
  bool Fail(const absl::Status& status) {
    report_(status);
    if (first_failure_.ok()) first_failure_ = status;
    master_down_ |= IsTransient(status);
    return false;
  }

  Client& client_;
  const RemoveOptions& options_;
  const std::function<void(const absl::Status&)>& report_;
  uint64_t removed_ = 0;
  absl::Status first_failure_;
  bool master_down_ = false;  // the master is down, so every further entry would time out
};

absl::Status MakeOne(Client& client, const std::string& path, uint32_t mode,
                     const MakeDirectoryOptions& options) {
  APPENDFS_ASSIGN_OR_RETURN(ParentEntry location, ResolveParent(client, path));
  APPENDFS_RETURN_IF_ERROR(MayCreate(client, location));
  NodeSpec spec{.type = v1::DIRECTORY, .mode = mode, .uid = geteuid(), .gid = getegid()};
  APPENDFS_RETURN_IF_ERROR(
      WithPath(path, client.MakeNode(location.parent, location.name, spec).status()));
  if (options.on_created) options.on_created(path);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<uint64_t> Remove(Client& client, const std::string& path,
                                const RemoveOptions& options,
                                const std::function<void(const absl::Status&)>& report) {
  absl::StatusOr<ParentEntry> location = FindEntry(client, path);
  // As in rm(1), a path that treats a file as a directory counts as missing.
  const bool is_missing =
      HasReason(location.status(), v1::NO_ENTRY) || HasReason(location.status(), v1::NOT_DIRECTORY);
  if (options.force && is_missing) return 0;
  if (!location.ok()) return location.status();
  absl::StatusOr<FileStatus> status = client.Lookup(location->parent, location->name);
  if (options.force && HasReason(status.status(), v1::NO_ENTRY)) return 0;
  if (!status.ok()) return WithPath(path, status.status());
  APPENDFS_RETURN_IF_ERROR(MayRemove(client, *location));
  if (status->type != v1::DIRECTORY) {
    APPENDFS_RETURN_IF_ERROR(WithPath(path, client.Unlink(location->parent, location->name)));
    if (options.on_removed) options.on_removed(path, /*is_directory=*/false);
    return 1;
  }
  if (!options.recursive && !options.empty_directories)
    return MakeError(v1::IS_DIRECTORY, StrCat(PrintableName(path), ": is a directory; use rm -r"));
  Removal removal(client, options, report);
  if (options.recursive &&
      !removal.RemoveContents(status->inode, Join(location->parent_path, location->name)))
    return MakeError(ReasonOf(removal.first_failure()),
                     StrCat(PrintableName(path), ": could not be removed completely; removed ",
                            Counted(removal.removed(), "entry", "entries")));
  APPENDFS_RETURN_IF_ERROR(
      WithPath(path, client.RemoveDirectory(location->parent, location->name)));
  if (options.on_removed) options.on_removed(path, /*is_directory=*/true);
  return removal.removed() + 1;
}

absl::StatusOr<std::string> Move(Client& client, const std::string& from, const std::string& to,
                                 Client::RenameFlags flags, bool into_directory) {
  APPENDFS_ASSIGN_OR_RETURN(ParentEntry source, FindEntry(client, from));
  absl::StatusOr<Resolved> there = FollowWithoutSize(client, to);
  if (!there.ok() && !HasReason(there.status(), v1::NO_ENTRY)) return there.status();
  ParentEntry target;
  if (flags.exchange) {
    APPENDFS_ASSIGN_OR_RETURN(target, FindEntry(client, to));
  } else if (into_directory && there.ok() && there->status.type == v1::DIRECTORY) {
    target = {there->status.inode, there->path, source.name};
  } else {
    const absl::StatusOr<FileStatus> moved = client.Lookup(source.parent, source.name);
    const bool is_directory = moved.ok() && moved->type == v1::DIRECTORY;
    if (is_directory) APPENDFS_RETURN_IF_ERROR(CheckNewDirectory(client, to));
    // A trailing slash on a new name is valid only for a directory.
    auto* const find = moved.ok() && !is_directory ? &ResolveFileParent : &ResolveParent;
    APPENDFS_ASSIGN_OR_RETURN(target, find(client, to));
  }
  APPENDFS_RETURN_IF_ERROR(MayRemove(client, source));
  // The rename may replace an entry at the target, which needs permission to remove it.
  APPENDFS_RETURN_IF_ERROR(MayRemove(client, target));
  if (source.parent != target.parent) {
    APPENDFS_RETURN_IF_ERROR(MayReparent(client, source));
    if (flags.exchange) APPENDFS_RETURN_IF_ERROR(MayReparent(client, target));
  }
  absl::Status status =
      client.Rename(source.parent, source.name, target.parent, target.name, flags);
  if (HasReason(status, v1::NO_ENTRY)) return WithPath(from, status);
  std::string path = Join(target.parent_path, target.name);
  if (!status.ok()) return WithPath(path, status);
  return path;
}

absl::Status MakeDirectory(Client& client, const std::string& path,
                           const MakeDirectoryOptions& options) {
  APPENDFS_RETURN_IF_ERROR(CheckNewDirectory(client, path));
  if (!options.parents) return MakeOne(client, path, options.mode, options);
  APPENDFS_ASSIGN_OR_RETURN(std::vector<std::string> parts, SplitComponents(path));
  if (!parts.empty() && parts.back() == ".") parts.pop_back();
  // Walk from the root, creating each missing component.
  std::string part;
  for (size_t i = 0; i < parts.size(); ++i) {
    part += StrCat("/", parts[i]);
    absl::StatusOr<Resolved> there = FollowWithoutSize(client, part);
    if (HasReason(there.status(), v1::NO_ENTRY)) {
      const bool last = i + 1 == parts.size();
      absl::Status made = MakeOne(client, part, last ? options.mode : 0777 & ~Umask(), options);
      if (made.ok()) continue;
      // Another client may have created the directory first, or the name is a dangling symlink.
      if (HasReason(made, v1::ENTRY_EXISTS)) there = FollowWithoutSize(client, part);
      if (!there.ok()) return made;
    }
    if (!there.ok()) return there.status();
    if (there->status.type != v1::DIRECTORY)
      return MakeError(v1::NOT_DIRECTORY, StrCat(PrintableName(part), ": not a directory"));
  }
  return absl::OkStatus();
}

namespace {

// `rm` and `mv` expand patterns only with --glob. Otherwise a script that passes the name of a file
// that is already gone, such as "report[1].log", would remove or rename other files.
absl::Status WithGlobHint(const absl::Status& status, const std::string& path, bool expands) {
  if (expands || !HasReason(status, v1::NO_ENTRY) || !HasWildcard(path)) return status;
  return MakeError(v1::NO_ENTRY, StrCat(status.message(), "; add --glob to expand the pattern"));
}

struct RemoveArguments {
  std::vector<std::string> paths;
  RemoveOptions options;
  bool verbose = false, glob = false;
};

ExitCode RunRemove(const Context& context, const RemoveArguments& rm) {
  if (const absl::Status announced = context.AnnounceCluster(); !announced.ok())
    return context.Report(announced);
  RemoveOptions options = rm.options;
  if (rm.verbose && !context.json)
    options.on_removed = [](const std::string& path, bool is_directory) {
      std::cout << (is_directory ? "removed directory " : "removed ") << QuotedName(path)
                << std::endl;
    };
  const auto report = [&context](const absl::Status& status) { context.Report(status); };
  const auto remove = [&](Client& client, const std::string& path, Output& output) -> absl::Status {
    const absl::StatusOr<uint64_t> removed = Remove(client, path, options, report);
    if (!removed.ok()) return WithGlobHint(removed.status(), path, rm.glob);
    Json json;
    AddBytes(json, "path", path);
    json["removed"] = *removed;
    if (output.json) output.out << ToText(json) << "\n";
    return absl::OkStatus();
  };
  return rm.glob ? context.RunForEachMatch(rm.paths, remove) : context.RunForEach(rm.paths, remove);
}

void AddRemove(CLI::App& app, Context& context) {
  auto rm = std::make_shared<RemoveArguments>();
  CLI::App* verb = AddVerb(app, context, "rm", "Remove files, or directories with -r",
                           [&context, rm] { return RunRemove(context, *rm); });
  verb->add_flag("-r,-R,--recursive", rm->options.recursive, "Remove directories recursively");
  verb->add_flag("-d,--dir", rm->options.empty_directories, "Remove empty directories");
  verb->add_flag("-f,--force", rm->options.force, "Ignore missing files");
  verb->add_flag("-v,--verbose", rm->verbose, "Print each removed path");
  verb->add_flag("--glob", rm->glob, "Expand patterns such as '/web/*.gz'");
  context.ChangesPath(verb->add_option("PATH", rm->paths, "Files or directories to remove"))
      ->required();
}

struct MoveArguments {
  std::string first;              // the first source
  std::vector<std::string> rest;  // the other sources, then the target
  Client::RenameFlags flags;
  bool no_target_directory = false, verbose = false, glob = false;
};

// Checks that several sources can be moved into `target` without one replacing another.
absl::Status CheckMoveOfSeveral(Client& client, const std::vector<std::string>& sources,
                                const std::string& target, const MoveArguments& mv) {
  if (mv.flags.exchange || mv.no_target_directory)
    return MakeError(v1::INVALID, "mv: --exchange and -T take exactly one source and one target");
  APPENDFS_ASSIGN_OR_RETURN(const Resolved there, FollowWithoutSize(client, target));
  if (there.status.type != v1::DIRECTORY)
    return MakeError(v1::NOT_DIRECTORY,
                     StrCat(PrintableName(target),
                            ": not a directory; several sources need a directory as the target"));
  std::set<std::string_view> names;
  for (const std::string& source : sources)
    if (!names.insert(LastComponent(source)).second)
      return MakeError(v1::ENTRY_EXISTS,
                       StrCat(PrintableName(Join(target, LastComponent(source))),
                              ": two sources would be moved to this path, so nothing was moved; "
                              "move them separately to different names"));
  return absl::OkStatus();
}

ExitCode RunMove(const Context& context, const MoveArguments& mv) {
  if (const absl::Status announced = context.AnnounceCluster(); !announced.ok())
    return context.Report(announced);
  const absl::StatusOr<std::unique_ptr<Client>> client = context.Connect();
  if (!client.ok()) return context.Report(client.status());
  const std::string& target = mv.rest.back();
  std::vector<std::string> typed{mv.first};
  typed.insert(typed.end(), mv.rest.begin(), mv.rest.end() - 1);
  absl::StatusOr<std::vector<std::string>> sources = typed;
  if (mv.glob) sources = ExpandGlobs(**client, typed);
  if (!sources.ok()) return context.Report(sources.status());
  const bool several = sources->size() > 1;
  if (several)
    if (const absl::Status valid = CheckMoveOfSeveral(**client, *sources, target, mv); !valid.ok())
      return context.Report(valid);
  // With the slash, a directory that vanishes meanwhile is an error instead of a new file name.
  const std::string to = several ? Join(target, "") : target;
  return context.ForEach(
      **client, *sources, several || *sources != typed,
      [&](Client& connected, const std::string& from, Output& output) -> absl::Status {
        const absl::StatusOr<std::string> path =
            Move(connected, from, to, mv.flags, !mv.no_target_directory);
        if (!path.ok()) return WithGlobHint(path.status(), from, mv.glob);
        Json json;
        AddBytes(json, "from", from);
        AddBytes(json, "path", *path);
        if (output.json)
          output.out << ToText(json) << "\n";
        else if (mv.verbose)
          output.out << "renamed " << QuotedName(from) << " -> " << QuotedName(*path) << "\n";
        return absl::OkStatus();
      });
}

void AddMove(CLI::App& app, Context& context) {
  auto mv = std::make_shared<MoveArguments>();
  CLI::App* verb = AddVerb(app, context, "mv", "Rename, or move into a directory",
                           [&context, mv] { return RunMove(context, *mv); });
  CLI::Option* no_replace = verb->add_flag("-n,--no-replace,--no-clobber", mv->flags.no_replace,
                                           "Fail if the new name exists");
  verb->add_flag("--exchange", mv->flags.exchange, "Swap the two names")->excludes(no_replace);
  verb->add_flag("-T,--no-target-directory", mv->no_target_directory,
                 "Treat TO as the new name even if it is a directory");
  verb->add_flag("-f,--force")->description("Ignored; mv never prompts");
  verb->add_flag("-v,--verbose", mv->verbose, "Print each rename");
  verb->add_flag("--glob", mv->glob, "Expand patterns such as '/web/*.gz' in the sources");
  context.ChangesPath(verb->add_option("FROM", mv->first, "File or directory to rename"))
      ->required();
  context
      .ChangesPath(verb->add_option("TO", mv->rest,
                                    "Further sources, if any, then the new name or a directory"))
      ->required();
}

void AddMakeDirectory(CLI::App& app, Context& context) {
  struct Arguments {
    std::vector<std::string> paths;
    std::string mode;
    bool parents = false, verbose = false;
  };
  auto mkdir = std::make_shared<Arguments>();
  CLI::App* verb = AddVerb(app, context, "mkdir", "Create directories", [&context, mkdir] {
    MakeDirectoryOptions options{.mode = 0777 & ~Umask(), .parents = mkdir->parents};
    if (!mkdir->mode.empty()) {
      absl::StatusOr<uint32_t> mode = ParseMode(mkdir->mode);
      if (!mode.ok()) return context.Report(mode.status());
      options.mode = *mode;
    }
    if (mkdir->verbose && !context.json)
      options.on_created = [](const std::string& path) {
        std::cout << "created directory " << QuotedName(path) << "\n";
      };
    return context.RunForEach(
        mkdir->paths,
        [options](Client& client, const std::string& path, Output& output) -> absl::Status {
          APPENDFS_RETURN_IF_ERROR(MakeDirectory(client, path, options));
          Json json;
          AddBytes(json, "path", path);
          if (output.json) output.out << ToText(json) << "\n";
          return absl::OkStatus();
        });
  });
  verb->add_flag("-p,--parents", mkdir->parents,
                 "Create missing parents, and accept existing directories");
  verb->add_flag("-v,--verbose", mkdir->verbose, "Print each created directory");
  verb->add_option("-m,--mode", mkdir->mode, "Permissions, octal (default: 777 less the umask)");
  context.ChangesPath(verb->add_option("PATH", mkdir->paths, "Directories to create"))->required();
}

}  // namespace

void AddNameVerbs(CLI::App& app, Context& context) {
  AddRemove(app, context);
  AddMove(app, context);
  AddMakeDirectory(app, context);
}

}  // namespace appendfs::cli
