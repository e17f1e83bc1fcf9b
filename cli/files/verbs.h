#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cli/support/context.h"
#include "cli/support/local_io.h"
#include "client/read/time_range.h"
#include "proto/quota.pb.h"

namespace appendfs::cli {

// --- list_verbs.cc ---

// Adds the subcommands `ls`, `stat` and `df`.
void AddListVerbs(CLI::App& app, Context& context);

// Prints the attributes of one file. Follows a final symlink only with `dereference`.
absl::Status ShowStatus(Client& client, const std::string& path, Output& output,
                        bool dereference = false);
// Prints the used and free space of the cluster and of each of `quotas`. Sizes are multiples of
// `block_bytes`, or have a unit if that is 0.
absl::Status ShowSpace(Client& client, const v1::ListQuotasResponse& quotas, uint64_t block_bytes,
                       Output& output);

// --- usage_verb.cc ---

// Adds `du`, which shows the space used by directory trees.
void AddUsageVerb(CLI::App& app, Context& context);

// The space used by a directory tree. A file with several hard links counts once.
struct Usage {
  std::string path;
  uint64_t bytes = 0;  // sum of the file lengths in the tree
  uint64_t files = 0;  // number of entries other than directories
  bool is_directory = true;
};

// Returns the usage of the directories at most `depth` levels below `path`, in post-order, so
// `path` is last. `with_files` adds the other entries down to that depth. Unreadable directories
// are passed to `report` and skipped.
absl::StatusOr<std::vector<Usage>> MeasureUsage(
    Client& client, const std::string& path, uint32_t depth,
    const std::function<void(const absl::Status&)>& report, bool with_files = false);

// --- print_verbs.cc ---

// Adds `cat` and `getrange`, which print files or byte ranges to standard output.
void AddPrintVerbs(CLI::App& app, Context& context);

// --- append_verb.cc ---

// Adds `append`, which appends standard input to a file.
void AddAppendVerb(CLI::App& app, Context& context);

struct AppendOptions {
  bool whole = false;          // append all input as one record, not one per line
  bool no_create = false;      // if true, a missing file is an error instead of being created
  bool verbose = false;        // print each record's offset once it is durable
  bool follow_name = false;    // reopen the path when it leads to another file
  std::optional<uint64_t> at;  // with `whole`: append only if the file has this size
  std::function<void(const std::string&)> warn;  // optional
};

// Appends everything from `fd` and returns when all records are durable. Each record is appended
// atomically, exactly once and in order. On an error, the records before the one that it names are
// in the file. A line that exceeds the size of a record is split. That, and appending to a removed
// file, cause a warning at once and an error at the end.
absl::Status AppendAll(Client& client, int fd, const std::string& path,
                       const AppendOptions& options, Output& output);

// --- tail_verb.cc ---

// Adds `tail`, which prints the last lines of files and can follow them.
void AddTailVerb(CLI::App& app, Context& context);

// Rewrites the forms of tail(1) that the option parser cannot express: "-100" becomes "-n 100",
// "-100f" becomes "-n 100 -f", and "--follow=name" becomes "-F".
std::vector<std::string> WithLineCountAsOption(std::vector<std::string> arguments);

struct TailOptions {
  uint64_t lines = 10;
  uint64_t from_line = 0;       // if nonzero, start at this line (from 1) and ignore `lines`
  bool counts_bytes = false;    // `lines` and `from_line` count bytes
  bool follow = false;          // keep printing complete lines as they are committed
  bool by_name = false;         // with `follow`: cross rotations, and pick up new matches
  std::string cursor_file;      // a local file from which to resume, and to which to save
  std::optional<bool> headers;  // print the name of each file; by default only if there are several
  // Receives the warnings, such as those about rotated files. May be empty.
  std::function<void(const std::string&)> warn;
  TimeRange times;          // lines and bytes are counted within this range
  bool lists_gaps = false;  // see GapReport
};

// Returns a line as a JSON object with path (unless empty), offset, bytes and text.
std::string LineObject(FileOffset offset, std::string_view line, std::string_view path);

// --- grep_verb.cc ---

// Adds `appendfs grep`, which searches files on the chunkservers that store them.
void AddGrepVerb(CLI::App& app, Context& context);

// Rewrites grep's "-3", which the option parser would take for a pattern, as "-C3".
std::vector<std::string> WithContextAsOption(std::vector<std::string> arguments,
                                             const CLI::App& app);

// --- name_verbs.cc ---

// Adds the subcommands `rm`, `mv` and `mkdir`.
void AddNameVerbs(CLI::App& app, Context& context);
// Adds `copy-journal`.
void AddJournalVerb(CLI::App& app, Context& context);

struct RemoveOptions {
  bool recursive = false;
  bool force = false;              // ignore a missing path
  bool empty_directories = false;  // remove an empty directory even without `recursive`
  // Called for each entry after its removal. May be empty.
  std::function<void(const std::string& path, bool is_directory)> on_removed;
};
// Removes `path` and returns the number of entries removed. In a directory, each entry that cannot
// be removed is passed to `report` and the others are still removed; the returned error has the
// reason of the first failure.
absl::StatusOr<uint64_t> Remove(Client& client, const std::string& path,
                                const RemoveOptions& options,
                                const std::function<void(const absl::Status&)>& report);

// Renames, or with `into_directory` moves into an existing directory. Returns the new path.
absl::StatusOr<std::string> Move(Client& client, const std::string& from, const std::string& to,
                                 Client::RenameFlags flags, bool into_directory = true);

struct MakeDirectoryOptions {
  uint32_t mode = 0755;
  bool parents = false;  // create missing parents, and accept an existing directory
  std::function<void(const std::string& path)> on_created;  // may be empty
};
absl::Status MakeDirectory(Client& client, const std::string& path,
                           const MakeDirectoryOptions& options);

}  // namespace appendfs::cli
