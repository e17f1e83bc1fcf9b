#include "cli/support/host_paths.h"

#include <CLI/CLI.hpp>
#include <memory>
#include <vector>

#include "cli/support/paths.h"
#include "client/rpc/load_credentials.h"
#include "common/str_cat.h"
#include "common/util/path_prefix.h"

namespace appendfs::cli {
namespace {

// Returns the prefix to remove from `paths`, or "" if there is none. The subcommand reports the
// errors that occur here when it connects itself.
std::string FindRootPrefix(const Context& context, const std::vector<std::string>& paths) {
  const absl::StatusOr<ClientOptions> options = context.Options();
  if (paths.empty() || !options.ok()) return "";
  const auto own =
      FindOwnIdentity(options->master, options->identity, v1::ROLE_MOUNT).value_or(std::nullopt);
  if (!own || own->identity->subject().role != v1::ROLE_GUEST) return "";
  // A host's directory is named after its identity, so other paths need no request. A command
  // that only reads connects anyway, and may be a developer's.
  const std::string name = StrCat("/", own->identity->subject().name, "/");
  const auto has_name = [&name](const std::string& path) {
    return StrCat(path, "/").find(name) != std::string::npos;
  };
  if (context.changes_paths && std::ranges::none_of(paths, has_name)) return "";
  const absl::StatusOr<std::unique_ptr<Client>>& client =
      context.connected->emplace(context.Connect());
  return client.ok() ? RootPrefixOf(**client, paths) : "";
}

}  // namespace

std::string RootPrefixOf(Client& client, const std::vector<std::string>& paths) {
  std::string root = client.root_path();
  if (root.empty()) root = client.reader_root_path();
  const auto has_root = [&root](const std::string& path) { return IsAtOrBelow(path, root); };
  if (root.empty() || std::ranges::none_of(paths, has_root) ||
      !HasReason(FollowWithoutSize(client, root).status(), v1::NO_ENTRY))
    return "";
  return root;
}

std::string ToHostPath(const Context& context, const std::string& path) {
  return PathInRoot(path, FindRootPrefix(context, {path})).value_or(path);
}

void ConvertToHostPaths(const Context& context) {
  const std::string root = FindRootPrefix(context, context.paths);
  if (root.empty()) return;
  for (CLI::Option* const option : context.path_options) {
    std::vector<std::string> paths = option->results();
    if (paths.empty()) continue;
    for (std::string& path : paths) path = PathInRoot(path, root).value_or(path);
    option->clear();
    option->add_result(std::move(paths))->run_callback();
  }
}

}  // namespace appendfs::cli
