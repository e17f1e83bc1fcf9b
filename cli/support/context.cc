#include "cli/support/context.h"

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <iostream>
#include <sstream>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "cli/support/globs.h"
#include "cli/support/json.h"
#include "cli/support/local_io.h"
#include "client/rpc/load_credentials.h"
#include "common/config/saved_clusters.h"
#include "common/escape.h"
#include "common/link/address_probe.h"
#include "common/str_cat.h"
#include "common/util/address.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

constexpr char kSocketPrefix[] = "unix:";

// Rejects empty values of optional arguments. An omitted argument often means "everything", and an
// unset shell variable must not have that effect. Lists of values are checked by their subcommands.
void RefuseEmptyValues(const CLI::App& verb) {
  for (const CLI::Option* option : verb.get_options()) {
    const bool is_one = option->get_items_expected_max() == 1 || option->get_positional();
    if (!option->get_required() && is_one && option->results() == CLI::results_t{""})
      throw CLI::ValidationError(
          StrCat(option->get_name(), " is empty: is a shell variable unset?"));
  }
}

// Asks the masters for their cluster, in case the user has joined it under another address.
absl::Status LoadIdentityForNewAddress(const ClientOptions& options, Credentials& credentials) {
  if (SavedIdentities::OfThisUser().Clusters().empty()) return absl::OkStatus();
  const absl::Status refusal =
      GreetWithoutIdentity(SplitAddressList(options.master), options.connect_timeout);
  APPENDFS_ASSIGN_OR_RETURN(const auto stored,
                            FindIdentityAfterRefusal(refusal, v1::ROLE_OPERATOR));
  return stored ? InstallIdentity(*stored, credentials) : absl::OkStatus();
}

}  // namespace

CLI::Option* Context::ReadsPath(CLI::Option* option) {
  path_options.push_back(option);
  return option->each([this, takes_id = option->get_name().find('|') !=
                                        std::string::npos](const std::string& value) {
    if (!takes_id || !std::ranges::all_of(value, absl::ascii_isdigit)) paths.push_back(value);
  });
}

CLI::Option* Context::ChangesPath(CLI::Option* option) {
  return ReadsPath(option)->each([this](const std::string&) { changes_paths = true; });
}

absl::StatusOr<ClientOptions> Context::Options() const {
  absl::StatusOr<std::chrono::milliseconds> bound = ParseDuration(timeout);
  if (!bound.ok())
    return MakeError(v1::INVALID, "--timeout: " + std::string(bound.status().message()));
  ClientOptions options;
  if (master.starts_with(kSocketPrefix)) {
    options.master = master;
  } else if (cluster.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(
        options.master, ParseAddresses(default_master ? default_master() : master, kMasterPort));
  } else {
    APPENDFS_ASSIGN_OR_RETURN(SavedCluster saved, SavedClusters::OfThisUser().Find(cluster));
    options.master = std::move(saved.master);
  }
  options.identity = identity;
  options.keep_removed = keep_removed;
  options.timeout = *bound;
  options.connect_timeout = std::min(options.connect_timeout, options.timeout);
  return options;
}

absl::StatusOr<std::unique_ptr<Client>> Context::Connect() const {
  if (auto early = std::exchange(*connected, std::nullopt); early && !keep_removed)
    return *std::move(early);
  APPENDFS_ASSIGN_OR_RETURN(ClientOptions options, Options());
  if (options.master.starts_with(kSocketPrefix))
    return MakeError(v1::INVALID, StrCat(options.master, " supports only admin commands: give the ",
                                         "master as HOST:PORT to work with files"));
  return Client::Connect(std::move(options));
}

absl::StatusOr<CallOptions> Context::Calls() const {
  APPENDFS_ASSIGN_OR_RETURN(const ClientOptions options, Options());
  CallOptions calls{.timeout = options.timeout, .credentials = nullptr, .reloader = nullptr};
  // Access to the local socket already grants operator rights. An explicit identity is then only
  // for other servers.
  if (!options.master.starts_with(kSocketPrefix) || !identity.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(calls.credentials, LoadCredentials(options.master, identity));
    if (identity.empty() && !calls.credentials->identity())
      APPENDFS_RETURN_IF_ERROR(LoadIdentityForNewAddress(options, *calls.credentials));
    calls.reloader = std::make_shared<ReloadingIdentity>(
        options.master, identity, calls.credentials, SystemClock().Monotonic());
  }
  return calls;
}

Output Context::Stdout() const { return {std::cout, json}; }

absl::Status Context::AnnounceCluster() const {
  if (cluster.empty() || json) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const ClientOptions options, Options());
  std::cerr << "cluster " << cluster << " at " << options.master << std::endl;
  return absl::OkStatus();
}

ExitCode Context::Report(const absl::Status& status) const {
  if (status.ok()) return ExitCode::kDone;
  std::cout.flush();
  std::string message(status.message());
  if (message.empty()) message = std::string(ReasonName(ReasonOf(status)));
  if (json) {
    std::cerr << ToText(
                     {{"error", {{"reason", ReasonName(ReasonOf(status))}, {"message", message}}}})
              << std::endl;
  } else {
    // Some messages quote a log. Further lines are indented, so that a name with a newline cannot
    // pass for a message of its own.
    std::cerr << "appendfs: "
              << absl::StrReplaceAll(EscapeControls(message, "\n"), {{"\n", "\n  "}}) << std::endl;
  }
  return ExitCodeOf(status);
}

void Context::Warn(const std::string& message) const {
  // One write(2), because the streams are not synchronized between threads.
  const std::string line = json ? ToText({{"warning", {{"message", EscapeControls(message)}}}})
                                : "appendfs: " + EscapeControls(message);
  WriteAll(STDERR_FILENO, line + "\n", "standard error").IgnoreError();
}

ExitCode Context::Run(const Verb& verb) const {
  auto client = Connect();
  if (!client.ok()) return Report(client.status());
  Output output = Stdout();
  ExitCode code = Report(verb(**client, output));
  output.out.flush();
  return code;
}

ExitCode Context::RunForEach(const std::vector<std::string>& paths, const PathVerb& verb) const {
  auto client = Connect();
  if (!client.ok()) return Report(client.status());
  return ForEach(**client, paths, /*as_list=*/paths.size() > 1, verb);
}

void Context::WarnOfDoubleStar(const std::vector<std::string>& patterns) const {
  if (std::ranges::any_of(patterns, HasDoubleStar))
    Warn("** matches one directory level here, as * does; only cat, grep and tail recurse");
}

ExitCode Context::RunForEachMatch(const std::vector<std::string>& patterns,
                                  const PathVerb& verb) const {
  auto client = Connect();
  if (!client.ok()) return Report(client.status());
  WarnOfDoubleStar(patterns);
  const absl::StatusOr<std::vector<std::string>> paths = ExpandGlobs(**client, patterns);
  if (!paths.ok()) return Report(paths.status());
  return ForEach(**client, *paths, /*as_list=*/paths->size() > 1 || *paths != patterns, verb);
}

ExitCode Context::ForEach(Client& client, const std::vector<std::string>& paths, bool as_list,
                          const PathVerb& verb) const {
  const bool list = json && as_list;
  ExitCode first = ExitCode::kDone;
  std::vector<std::string> documents;
  for (const std::string& path : paths) {
    std::ostringstream document;
    Output output{list ? document : std::cout, json};
    const ExitCode code = Report(verb(client, path, output));
    if (first == ExitCode::kDone) first = code;
    if (list) documents.push_back(code == ExitCode::kDone ? document.str() : "null\n");
  }
  // Subcommands that print raw file contents produce no JSON documents.
  const bool any = std::any_of(documents.begin(), documents.end(), [](const std::string& one) {
    return !one.empty() && one != "null\n";
  });
  if (any) std::cout << "[" << absl::StrJoin(documents, ",") << "]\n";
  std::cout.flush();
  return first;
}

CLI::App* AddVerb(CLI::App& parent, Context& context, const std::string& name,
                  const std::string& help, std::function<ExitCode()> action) {
  CLI::App* verb = parent.add_subcommand(name, help);
  verb->fallthrough();
  verb->footer(
      "Global options: --master HOST:PORT or --cluster NAME, --identity FILE, --timeout TIME, "
      "--json (see 'appendfs --help')");
  verb->callback([&context, verb, action = std::move(action)] {
    RefuseEmptyValues(*verb);
    // The callback of a nested subcommand has run first.
    if (verb->get_subcommands().empty()) context.action = action;
  });
  return verb;
}

}  // namespace appendfs::cli
