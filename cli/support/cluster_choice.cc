#include "cli/support/cluster_choice.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <future>

#include "absl/strings/str_join.h"
#include "client/rpc/load_credentials.h"
#include "common/link/address_probe.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

// The local socket of a packaged master. It accepts root while that master is the leader.
constexpr char kLocalMaster[] = "unix:/var/lib/appendfs/master/admin.sock";

Origin OriginOf(const CLI::App& app, const std::string& flag,
                const std::vector<std::string>& arguments) {
  const bool typed = std::ranges::any_of(arguments, [&flag](const std::string& argument) {
    return argument == flag || argument.starts_with(StrCat(flag, "="));
  });
  if (typed) return Origin::kCommandLine;
  const CLI::Option* const option = app.get_option(flag);
  const char* const variable = std::getenv(option->get_envname().c_str());
  if (variable != nullptr && *variable != '\0') return Origin::kEnvironment;
  return option->count() > 0 ? Origin::kFile : Origin::kDefault;
}

// Returns the masters of the only cluster that the user has joined, or else `built_in`. A server at
// that address takes precedence, so that commands reach a running trial cluster.
std::string FindDefaultMaster(const std::string& built_in, const std::string& identity) {
  absl::StatusOr<std::optional<StoredIdentity>> stored = std::optional<StoredIdentity>();
  if (!identity.empty())
    stored = FindOwnIdentity(built_in, identity, v1::ROLE_OPERATOR);
  else if (const auto joined = SavedIdentities::OfThisUser().Clusters(); joined.size() == 1)
    stored = FindIdentityInCluster(joined.front(), identity, v1::ROLE_OPERATOR);
  if (!stored.ok() || !*stored || (*stored)->masters.empty() || IsAnyListening({built_in}))
    return built_in;
  return absl::StrJoin(SavedMasters(**stored), ",");
}

}  // namespace

absl::StatusOr<bool> AliasTakesPrecedence(Origin name, Origin address) {
  if (name == Origin::kCommandLine && address == Origin::kCommandLine)
    return MakeError(v1::INVALID, "--master and --cluster both name a cluster: give one of them");
  return name > address;
}

absl::Status ChooseCluster(const CLI::App& app, const std::vector<std::string>& arguments,
                           Context& context) {
  const Origin name = OriginOf(app, "--cluster", arguments);
  const Origin address = OriginOf(app, "--master", arguments);
  APPENDFS_ASSIGN_OR_RETURN(const bool use_alias, AliasTakesPrecedence(name, address));
  if (name == Origin::kCommandLine && context.cluster.empty())
    return MakeError(v1::INVALID, "--cluster is empty: is a shell variable unset?");
  if (context.identity.empty() && OriginOf(app, "--identity", arguments) == Origin::kCommandLine)
    return MakeError(v1::INVALID, "--identity is empty: is a shell variable unset?");
  if (context.local) {
    if (std::max(name, address) == Origin::kCommandLine)
      return MakeError(v1::INVALID,
                       "--local selects the master on this machine, and cannot be combined with "
                       "--master or --cluster");
    context.cluster.clear();
    context.master = kLocalMaster;
    context.typed_cluster = " --local";
    return absl::OkStatus();
  }
  if (std::max(name, address) == Origin::kDefault) {
    // Deferred, because many subcommands need no master. All steps of one get the same result.
    const auto found =
        std::async(std::launch::deferred, FindDefaultMaster, context.master, context.identity)
            .share();
    context.default_master = [found] { return found.get(); };
  }
  if (!use_alias) context.cluster.clear();
  if (name == Origin::kCommandLine) context.typed_cluster = StrCat(" --cluster ", context.cluster);
  if (address == Origin::kCommandLine) context.typed_cluster = StrCat(" --master ", context.master);
  return absl::OkStatus();
}

}  // namespace appendfs::cli
