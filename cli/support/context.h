#pragma once

#include <functional>
#include <iosfwd>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/support/call_options.h"
#include "cli/support/exit_code.h"
#include "client/appendfs.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace appendfs::cli {

// The output stream and format of a subcommand.
struct Output {
  std::ostream& out;
  bool json = false;
};

// The global options and the selected subcommand. Owned by `main` and used only from its thread.
struct Context {
  std::string master = "localhost:9400";
  std::string cluster;  // saved alias that overrides `master`; may be empty
  // The cluster option as typed, such as " --cluster prod"; may be empty.
  std::string typed_cluster;
  bool local = false;    // use the local master's socket instead of an address
  std::string identity;  // identity file or "none"; empty for the cluster's saved identity
  std::string timeout = "30s";
  bool json = false;
  bool keep_removed = false;  // as in ClientOptions; set by a subcommand
  // The arguments that are paths in the cluster, and whether the subcommand may change them.
  std::vector<std::string> paths;
  bool changes_paths = false;
  std::vector<CLI::Option*> path_options;  // of all subcommands
  // The selected subcommand's action. It is set during parsing, and `main` runs it afterwards.
  std::function<ExitCode()> action;
  // Set if the user has named no cluster. Returns what to use in place of `master`.
  std::function<std::string()> default_master;
  // The result of a `Connect` before the subcommand, which the next one returns (host_paths.h).
  std::shared_ptr<std::optional<absl::StatusOr<std::unique_ptr<Client>>>> connected =
      std::make_shared<decltype(connected)::element_type>();

  // Mark an option whose values go into `paths`, and return it. For one like "ID|PATH", a number
  // is no path.
  CLI::Option* ReadsPath(CLI::Option* option);
  CLI::Option* ChangesPath(CLI::Option* option);

  // `Options` builds the client options, and `Connect` connects with them. Errors: INVALID for a
  // malformed --timeout, NO_ENTRY for an unknown cluster alias, and for `Connect` those of
  // Client::Connect.
  absl::StatusOr<ClientOptions> Options() const;
  absl::StatusOr<std::unique_ptr<Client>> Connect() const;
  // Returns the options for direct RPCs to servers. Fails if `Options` fails or the identity file
  // cannot be loaded.
  absl::StatusOr<CallOptions> Calls() const;
  Output Stdout() const;

  // Prints to standard error which cluster the alias refers to. Subcommands call it before an
  // irreversible change.
  absl::Status AnnounceCluster() const;

  // Prints an error to standard error, as text or JSON, and returns its exit code.
  ExitCode Report(const absl::Status& status) const;
  // Prints a message that is not an error to standard error, as text or JSON. Any thread may call
  // it.
  void Warn(const std::string& message) const;

  // `Run` connects to the cluster, runs a `Verb`, and reports its error.
  using Verb = std::function<absl::Status(Client&, Output&)>;
  ExitCode Run(const Verb& verb) const;
  // `RunForEach` runs a `PathVerb` for each path, continues after errors, and returns the first
  // error's exit code. For several paths, the JSON output is one list with null for each failure.
  using PathVerb = std::function<absl::Status(Client&, const std::string&, Output&)>;
  ExitCode RunForEach(const std::vector<std::string>& paths, const PathVerb& verb) const;
  // Like `RunForEach`, but expands patterns first (globs.h). If one matches, the JSON output is a
  // list even for a single path, so that its shape does not depend on the number of matches.
  ExitCode RunForEachMatch(const std::vector<std::string>& patterns, const PathVerb& verb) const;
  // For the subcommands in which "**" means the same as "*".
  void WarnOfDoubleStar(const std::vector<std::string>& patterns) const;
  // The loop of `RunForEach`, for a caller that has connected. `as_list` selects the JSON list.
  ExitCode ForEach(Client& client, const std::vector<std::string>& paths, bool as_list,
                   const PathVerb& verb) const;
};

// Adds a subcommand that accepts the global options in any position, and that sets `context.action`
// when it is selected. Optional arguments must not be empty strings.
CLI::App* AddVerb(CLI::App& parent, Context& context, const std::string& name,
                  const std::string& help, std::function<ExitCode()> action);

}  // namespace appendfs::cli
