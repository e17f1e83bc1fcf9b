#include <sys/stat.h>

#include <CLI/CLI.hpp>
#include <cerrno>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/copy/copy_pool.h"
#include "cli/copy/local_target.h"
#include "cli/copy/transfer.h"
#include "cli/copy/tree_transfer.h"
#include "cli/copy/verbs.h"
#include "cli/support/format.h"
#include "cli/support/globs.h"
#include "cli/support/host_paths.h"
#include "cli/support/json.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

struct CopyArguments {
  std::string first;              // the first path argument
  std::vector<std::string> rest;  // the other paths; the last one is the destination
  bool recursive = false, replace = false, preserve = false, append = false;
  CopyPool::Options pool;

  // Returns true for a simple copy of a single file.
  bool is_single_file() const { return rest.size() < 2 && !recursive; }
  // Returns true if a flag needs the code that copies trees, even for a single file.
  bool needs_tree_copy() const { return preserve || append || pool.skip_existing; }
  std::string target() const { return rest.empty() ? "" : rest.back(); }
  std::vector<std::string> sources() const {
    std::vector<std::string> all{first};
    if (!rest.empty()) all.insert(all.end(), rest.begin(), rest.end() - 1);
    return all;
  }
};

void PrintCopyResult(Output& output, const char* verb, const Transferred& done,
                     const std::string& local, bool verbose) {
  if (verbose && !output.json) output.out << DescribeCopy(verb, local, done.path);
  if (!output.json) return;
  Json json{{"verb", verb}};
  AddBytes(json, "path", done.path);
  AddBytes(json, "local", local);
  json["bytes"] = done.bytes;
  output.out << ToText(json) << "\n";
}

absl::Status NeedsRecursiveError(std::string_view path, std::string_view verb) {
  return MakeError(v1::IS_DIRECTORY, StrCat(PrintableName(path), ": is a directory; '", verb,
                                            " -r' copies it recursively"));
}

bool IsLocalDirectory(const std::string& path) {
  struct stat st {};
  return stat(path.c_str(), &st) == 0 && S_ISDIR(st.st_mode);
}

// Returns the name of the copy inside the target directory. It is empty for ".", ".." and "/",
// whose contents go directly into that directory.
std::string NameOfCopy(const std::string& from) {
  const std::string name = BaseName(from);
  return name == "." || name == ".." || name == "/" ? "" : name;
}

// Adds the flags of cp(1) that `put` and `get` share. Returns -n.
CLI::Option* AddCopyFlags(CLI::App& verb, CopyArguments& arguments) {
  verb.add_flag("-r,-R,-a,--recursive,--archive", arguments.recursive,
                "Copy directories recursively; implies -p");
  verb.add_flag("-p,--preserve", arguments.preserve, "Preserve mode, owner and times");
  verb.add_flag("-v,--verbose", arguments.pool.verbose, "Print each copied file");
  return verb.add_flag("-n,--no-clobber", arguments.pool.skip_existing,
                       "Skip files whose target exists, without an error");
}

// --- put ---------------------------------------------------------------------

void WarnOfAcls(const Context& context, const std::vector<std::string>& sources,
                const std::vector<Tree>& trees) {
  std::vector<std::string> paths;
  for (size_t i = 0; i < trees.size(); ++i)
    for (const TreeItem& item : trees[i].items)
      if (item.metadata.had_acl) paths.push_back(PathOf(sources[i], item));
  if (paths.empty()) return;
  context.Warn(StrCat(PrintableName(paths.front()),
                      paths.size() > 1 ? StrCat(" and ", paths.size() - 1, " more") : "",
                      ": ACLs are not copied, so their users and groups lose access; give them "
                      "access with chgrp and chmod"));
}

ExitCode PutAll(const Context& context, const CopyArguments& arguments) {
  const std::string target = arguments.target();
  const std::vector<std::string> sources = arguments.sources();
  const absl::StatusOr<std::unique_ptr<Client>> client = context.Connect();
  if (!client.ok()) return context.Report(client.status());
  const absl::StatusOr<Resolved> there = FollowWithoutSize(**client, target);
  const bool into = there.ok() && there->status.type == v1::DIRECTORY;
  const bool is_missing = HasReason(there.status(), v1::NO_ENTRY);
  if (!there.ok() && !is_missing) return context.Report(there.status());
  if (is_missing && IsLocalDirectory(sources.front()))
    if (const absl::Status valid = CheckNewDirectory(**client, target); !valid.ok())
      return context.Report(valid);
  // Several sources need a target directory. If the target is missing, the error suggests mkdir.
  if (!into && sources.size() > 1)
    return context.Report(
        is_missing
            ? ResolveFileParent(**client, target + "/").status()
            : MakeError(
                  v1::NOT_DIRECTORY,
                  StrCat(PrintableName(target),
                         ": not a directory; several sources need a directory as the target")));

  std::vector<Tree> trees;
  uint64_t bytes = 0;
  for (const std::string& from : sources) {
    const bool refused = !arguments.recursive && IsLocalDirectory(from);
    trees.push_back(refused ? Tree{.failures = {NeedsRecursiveError(from, "put")}}
                            : ListLocalTree(from));
    bytes += trees.back().bytes;
  }
  WarnOfAcls(context, sources, trees);
  CopyPool::Options pool_options = arguments.pool;
  pool_options.skip_existing |= arguments.append;  // for symbolic links
  TreeCopy options{.preserve_metadata = arguments.recursive || arguments.preserve,
                   .appends = arguments.append};
  if (pool_options.skip_existing)
    options.on_shorter_copy = [&context](const std::string& path) {
      context.Warn(StrCat(PrintableName(path),
                          ": was skipped, and is shorter than its source; --append adds the rest"));
    };
  options.on_lost_date = [&context](const std::string& path) {
    context.Warn(StrCat(PrintableName(path),
                        ": counts as written now for searches and expiry, because this host may "
                        "not set the date of an existing file; an operator can"));
  };
  CopyPool pool(context, **client, "put", target, bytes, pool_options);
  for (size_t i = 0; i < sources.size(); ++i) {
    absl::StatusOr<ParentEntry> entry;
    if (into)
      entry = ParentEntry{there->status.inode, there->path, NameOfCopy(sources[i])};
    else
      entry = (IsLocalDirectory(sources[i]) ? ResolveParent : ResolveFileParent)(**client, target);
    pool.ReportIfError(entry.status());
    if (entry.ok()) PutTree(**client, sources[i], trees[i], *entry, options, pool);
  }
  return pool.Finish();
}

void AddPut(CLI::App& app, Context& context) {
  auto put = std::make_shared<CopyArguments>();
  CLI::App* verb = AddVerb(
      app, context, "put", "Copy local files or directories into the cluster", [&context, put] {
        put->rest.back() = ToHostPath(context, put->rest.back());
        if (put->append && put->first == "-")
          return context.Report(MakeError(
              v1::INVALID, "--append needs a file: add standard input with 'appendfs append'"));
        if (!put->is_single_file() || (put->needs_tree_copy() && put->first != "-"))
          return PutAll(context, *put);
        return context.Run([&context, put](Client& client, Output& output) -> absl::Status {
          if (IsLocalDirectory(put->first)) return NeedsRecursiveError(put->first, "put");
          const absl::StatusOr<Transferred> done =
              Put(client, put->first, put->target(), Progress::IsTerminal() && !context.json);
          if (put->pool.skip_existing && HasReason(done.status(), v1::ENTRY_EXISTS))
            return absl::OkStatus();
          if (!done.ok()) return done.status();
          PrintCopyResult(output, "put", *done, put->first, put->pool.verbose);
          return absl::OkStatus();
        });
      });
  CLI::Option* const no_clobber = AddCopyFlags(*verb, *put);
  verb->add_flag("--append", put->append,
                 "Add to existing copies what their sources have gained since")
      ->excludes(no_clobber);
  verb->add_option("LOCAL", put->first, "Local file, or - for standard input")->required();
  verb->add_option("PATH", put->rest,
                   "Further local files, if any, then the new file or target directory")
      ->required()
      ->each([&context](const std::string& last) {
        context.paths = {last};
        context.changes_paths = true;
      });
}

// --- get ---------------------------------------------------------------------

absl::Status NoLocalDirectoryError(const std::string& target) {
  struct stat st {};
  if (stat(target.c_str(), &st) == 0)
    return MakeError(v1::NOT_DIRECTORY,
                     StrCat(PrintableName(target),
                            ": not a directory; several sources need a directory as the target"));
  return MakeError(v1::NO_ENTRY,
                   StrCat(PrintableName(target), ": no such directory; create it with 'mkdir ",
                          PrintableName(target), "'"));
}

// A file that a pattern has matched is copied even if a rotation has taken its path since.
absl::StatusOr<Resolved> ResolveSource(Client& client, const PathMatch& source) {
  absl::StatusOr<Resolved> top = Follow(client, source.path);
  const bool has_moved =
      top.ok() ? top->status.inode != source.entry.inode : HasReason(top.status(), v1::NO_ENTRY);
  if (source.entry.type != v1::REGULAR || !has_moved) return top;
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, StatusOfMatch(client, source));
  return Resolved{source.path, status};
}

ExitCode GetAll(const Context& context, Client& client, const std::vector<PathMatch>& sources,
                const CopyArguments& arguments) {
  const std::string target = arguments.rest.empty() ? "." : arguments.target();
  const bool into = IsLocalDirectory(target);
  if (!into && sources.size() > 1) return context.Report(NoLocalDirectoryError(target));

  std::vector<Tree> trees;
  std::vector<std::string> paths;  // the source paths with symlinks resolved
  uint64_t bytes = 0;
  for (const PathMatch& source : sources) {
    const std::string& from = source.path;
    const absl::StatusOr<Resolved> top = ResolveSource(client, source);
    if (!top.ok())
      trees.push_back({.failures = {top.status()}});
    else if (top->status.type == v1::DIRECTORY && !arguments.recursive)
      trees.push_back({.failures = {NeedsRecursiveError(from, "get")}});
    else
      trees.push_back(ListTree(client, *top));
    paths.push_back(top.ok() ? top->path : from);
    bytes += trees.back().bytes;
  }
  std::vector<std::pair<const Tree*, std::string>> copies;
  std::vector<LocalPath> targets;
  for (size_t i = 0; i < sources.size(); ++i) {
    targets.push_back({target, into ? NameOfCopy(sources[i].path) : ""});
    copies.emplace_back(&trees[i], targets.back().ToString());
  }
  if (const absl::Status differ = CheckNamesDiffer(copies); !differ.ok())
    return context.Report(differ);
  CopyPool pool(context, client, "get", target, bytes, arguments.pool);
  for (size_t i = 0; i < sources.size(); ++i) {
    GetTree(client, paths[i], trees[i], targets[i],
            {.preserve_metadata = arguments.recursive || arguments.preserve,
             .replaces = arguments.replace},
            pool);
  }
  return pool.Finish();
}

absl::Status GetOne(const Context& context, Client& client, const std::string& path,
                    const CopyArguments& get) {
  const std::string target = get.target();
  const absl::StatusOr<Transferred> done =
      Get(client, path, target, Progress::IsTerminal() && !context.json);
  if (HasReason(done.status(), v1::IS_DIRECTORY)) return NeedsRecursiveError(path, "get");
  if (!done.ok() || IsStandardOutput(target)) return done.status();
  // -v names the new file, whereas JSON has the target as it was given.
  const bool names_file = !context.json && (target.empty() || IsLocalDirectory(target));
  Output output = context.Stdout();
  PrintCopyResult(output, "get", *done,
                  names_file ? Join(target.empty() ? "." : target, BaseName(path)) : target,
                  get.pool.verbose);
  return absl::OkStatus();
}

ExitCode RunGet(const Context& context, const CopyArguments& get) {
  std::vector<std::string> typed = get.sources();
  for (std::string& path : typed) path = ToHostPath(context, path);
  if (typed.size() > 1 && !IsLocalDirectory(get.target()))
    return context.Report(NoLocalDirectoryError(get.target()));
  const absl::StatusOr<std::unique_ptr<Client>> client = context.Connect();
  if (!client.ok()) return context.Report(client.status());
  context.WarnOfDoubleStar(typed);
  NameCache names(**client, {.check_access = CheckUserAccess});
  const absl::StatusOr<std::vector<PathMatch>> sources =
      ExpandPatterns(names, typed, /*recurses=*/false);
  if (!sources.ok()) return context.Report(sources.status());
  const bool prints = get.is_single_file() && IsStandardOutput(get.target());
  if (prints && sources->size() > 1)
    return context.Report(MakeError(
        v1::INVALID, StrCat(PrintableName(get.first),
                            ": matches several files; use 'appendfs cat' to print them all")));
  // A pattern is copied like several files, so that the number of its matches does not decide
  // whether a local file is overwritten.
  const bool is_literal = sources->size() == 1 && sources->front().path == get.first;
  if (prints || (get.is_single_file() && is_literal && !get.needs_tree_copy()))
    return context.Report(GetOne(context, **client, sources->front().path, get));
  return GetAll(context, **client, *sources, get);
}

void AddGet(CLI::App& app, Context& context) {
  auto get = std::make_shared<CopyArguments>();
  CLI::App* verb = AddVerb(app, context, "get", "Copy files or directories out of the cluster",
                           [&context, get] { return RunGet(context, *get); });
  CLI::Option* no_clobber = AddCopyFlags(*verb, *get);
  verb->add_flag("-f,--force", get->replace,
                 "With -r, -p, a pattern or several files: overwrite existing local files")
      ->excludes(no_clobber);
  context
      .ReadsPath(verb->add_option("PATH", get->first, "File, directory or pattern in the cluster"))
      ->required();
  verb->add_option("LOCAL", get->rest,
                   "Further files, if any, then the local file or directory, or - for standard "
                   "output (default: the current directory)")
      ->each([&context, previous = std::string()](const std::string& path) mutable {
        context.paths.push_back(std::exchange(previous, path));  // all but the last are sources
      });
}

}  // namespace

void AddTransferVerbs(CLI::App& app, Context& context) {
  AddPut(app, context);
  AddGet(app, context);
}

}  // namespace appendfs::cli
