#include "cli/files/listing.h"

#include <algorithm>
#include <ostream>
#include <utility>

#include "cli/support/entries.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/paths.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

struct Listed : Entry {
  std::string target;  // link target; set only for symlinks
};

Json ToJson(const Listed& one) {
  Json json;
  AddBytes(json, "name", one.name);
  json.update(cli::ToJson(one.status));
  if (!one.end_unknown.ok()) json["size_unknown"] = true;
  if (one.status.type == v1::SYMLINK) AddBytes(json, "target", one.target);
  return json;
}

std::string_view TypeSuffix(const FileStatus& status) {
  switch (status.type) {
    case v1::DIRECTORY: return "/";
    case v1::SYMLINK: return "@";
    case v1::FIFO: return "|";
    case v1::SOCKET: return "=";
    default: return (status.mode & 0111) != 0 ? "*" : "";
  }
}

// Reads, sorts and prints the entries of one listing. Text is printed immediately, and JSON by
// `Finish`.
class Lister {
 public:
  Lister(Client& client, const ListOptions& options, Output& output,
         const std::function<void(const absl::Status&)>& report)
      : client_(client), options_(options), output_(output), report_(report) {}

  // Names can be listed even when sizes are unavailable.
  bool needs_sizes() const {
    return options_.details || output_.json || options_.order != ListOptions::Order::kName;
  }

  absl::StatusOr<std::vector<Listed>> Read(const FileStatus& directory, const std::string& path,
                                           bool recursive) {
    // The permission check of a subdirectory needs its owner and mode.
    const bool needs_status = needs_sizes() || options_.classify || recursive;
    APPENDFS_ASSIGN_OR_RETURN(std::vector<Entry> entries,
                              (needs_status ? ListDirectory : ListNames)(client_, directory, path));
    absl::StatusOr<std::vector<Listed>> all = Prepare(std::move(entries));
    if (!all.ok()) return WithPath(path, all.status());
    return all;
  }

  // Sorts the entries and reads the targets of symlinks.
  absl::StatusOr<std::vector<Listed>> Prepare(std::vector<Entry> entries) {
    Sort(entries);
    std::vector<Listed> all;
    for (Entry& entry : entries) {
      Listed& one = all.emplace_back(Listed{std::move(entry), ""});
      if (one.status.type != v1::SYMLINK || !(options_.details || output_.json)) continue;
      absl::StatusOr<std::string> target = client_.ReadLink(one.status.inode);
      if (target.ok())
        one.target = *std::move(target);
      else if (!HasReason(target.status(), v1::NO_ENTRY))
        return target.status();
    }
    return all;
  }

  void Sort(std::vector<Entry>& entries) const {
    const auto key = [this](const Entry& entry) -> uint64_t {
      if (options_.order == ListOptions::Order::kName) return 0;
      return options_.order == ListOptions::Order::kNewestFirst ? entry.status.mtime_ns
                                                                : entry.status.size;
    };
    std::sort(entries.begin(), entries.end(), [&key](const Entry& a, const Entry& b) {
      return key(a) != key(b) ? key(a) > key(b) : a.name < b.name;
    });
    if (options_.reverse) std::reverse(entries.begin(), entries.end());
  }

  // With `directory`, each JSON object gets a path. If `directory` is empty, the names are paths.
  void Print(const std::vector<Listed>& all, const std::string* directory) {
    if (output_.json)
      for (const Listed& one : all) AddJson(one, directory);
    else
      output_.out << ToColumns(all);
    has_printed_ |= !all.empty();
    for (const Listed& one : all)
      if (needs_sizes() && !one.end_unknown.ok()) report_(one.end_unknown);
  }

  // Prints a directory, and with `recursive` all directories below it.
  void PrintDirectory(const std::string& path, const FileStatus& top, bool recursive,
                      bool heading) {
    std::vector<std::pair<std::string, FileStatus>> left{{path, top}};
    while (!left.empty()) {
      const auto [directory, status] = std::move(left.back());
      left.pop_back();
      const absl::StatusOr<std::vector<Listed>> all = Read(status, directory, recursive);
      if (!all.ok()) {
        report_(all.status());
        continue;
      }
      if (heading && !output_.json)
        output_.out << (std::exchange(has_printed_, true) ? "\n" : "") << PrintableName(directory)
                    << ":\n";
      Print(*all, &directory);
      for (auto one = all->rbegin(); recursive && one != all->rend(); ++one)
        if (one->status.type == v1::DIRECTORY)
          left.emplace_back(Join(directory, one->name), one->status);
    }
  }

  void Finish() {
    if (output_.json) output_.out << ToPrettyText(list_) << "\n";
  }

 private:
  void AddJson(const Listed& one, const std::string* directory) {
    Json json = Json::object();
    if (directory != nullptr)
      AddBytes(json, "path", directory->empty() ? one.name : Join(*directory, one.name));
    json.update(ToJson(one));
    list_.push_back(std::move(json));
  }

  std::string ToColumns(const std::vector<Listed>& all) const {
    Table table(options_.inodes ? "rlrllrll" : "lrllrll");
    std::string names;
    for (const Listed& one : all) {
      const FileStatus& status = one.status;
      std::string name = PrintableName(one.name);
      if (options_.details && status.type == v1::SYMLINK)
        name += " -> " + PrintableName(one.target);
      else if (options_.classify)
        name += TypeSuffix(status);
      if (!options_.details) {
        names += options_.inodes ? StrCat(status.inode, " ", name, "\n") : name + "\n";
        continue;
      }
      const std::string size =
          options_.human_sizes ? HumanBytes(status.size, /*round_up=*/true) : StrCat(status.size);
      std::vector<std::string> row{
          ModeString(status.type, status.mode),
          StrCat(status.nlink),
          options_.numeric_ids ? StrCat(status.uid) : UserName(status.uid),
          options_.numeric_ids ? StrCat(status.gid) : GroupName(status.gid),
          one.end_unknown.ok() ? size : "?",
          LocalTime(status.mtime_ns),
          std::move(name)};
      if (options_.inodes) row.insert(row.begin(), StrCat(status.inode));
      table.Add(std::move(row));
    }
    return options_.details ? table.Render() : names;
  }

  Client& client_;
  const ListOptions& options_;
  Output& output_;
  const std::function<void(const absl::Status&)>& report_;
  Json list_ = Json::array();
  bool has_printed_ = false;
};

}  // namespace

absl::Status List(Client& client, const std::string& path, const ListOptions& options,
                  Output& output, const std::function<void(const absl::Status&)>& report) {
  Lister lister(client, options, output, report);
  APPENDFS_ASSIGN_OR_RETURN(const Resolved found,
                            (lister.needs_sizes() ? Follow : FollowWithoutSize)(client, path));
  const std::vector<Entry> itself = {{path, found.status, absl::OkStatus()}};
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Listed> all,
                            found.status.type == v1::DIRECTORY
                                ? lister.Read(found.status, path, /*recursive=*/false)
                                : lister.Prepare(itself));
  lister.Print(all, /*directory=*/nullptr);
  lister.Finish();
  return absl::OkStatus();
}

absl::Status ListBelow(Client& client, const std::string& path, const ListOptions& options,
                       Output& output, const std::function<void(const absl::Status&)>& report) {
  APPENDFS_ASSIGN_OR_RETURN(const Resolved top, Follow(client, path));
  if (top.status.type != v1::DIRECTORY) return List(client, path, options, output, report);
  Lister lister(client, options, output, report);
  lister.PrintDirectory(path, top.status, /*recursive=*/true, /*heading=*/true);
  lister.Finish();
  return absl::OkStatus();
}

void ListTogether(Client& client, const std::vector<std::string>& paths, const ListOptions& options,
                  Output& output, const std::function<void(const absl::Status&)>& report) {
  Lister lister(client, options, output, report);
  const bool shows_links = options.details || options.classify || options.directories_as_files;
  std::vector<Entry> files, directories;
  for (const std::string& path : paths) {
    absl::StatusOr<Resolved> found =
        (lister.needs_sizes() ? FollowButLast : FollowButLastWithoutSize)(client, path);
    if (!found.ok()) {
      report(found.status());
      continue;
    }
    if (found->status.type == v1::SYMLINK && !shows_links) {
      const absl::StatusOr<Resolved> target = FollowWithoutSize(client, path);
      if (target.ok() && target->status.type == v1::DIRECTORY) found = target;
    }
    const bool has_entries = found->status.type == v1::DIRECTORY && !options.directories_as_files;
    (has_entries ? directories : files).push_back({path, found->status, absl::OkStatus()});
  }
  const std::string no_directory;
  if (const auto listed = lister.Prepare(std::move(files)); listed.ok())
    lister.Print(*listed, &no_directory);
  else
    report(listed.status());
  lister.Sort(directories);
  for (const Entry& directory : directories)
    lister.PrintDirectory(directory.name, directory.status, options.recursive,
                          /*heading=*/options.recursive || paths.size() > 1);
  lister.Finish();
}

}  // namespace appendfs::cli
