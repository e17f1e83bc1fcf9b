#include "csi/controller/admin_connection.h"

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/support/context.h"
#include "cli/support/leader_search.h"

namespace appendfs::csi {

absl::StatusOr<std::unique_ptr<cli::MasterAdminClient>> ConnectAdmin(const ClientOptions& options) {
  constexpr Duration kLeaderTimeout = std::chrono::seconds(5);
  const cli::Context context{.master = options.master, .identity = options.identity};
  APPENDFS_ASSIGN_OR_RETURN(cli::CallOptions calls, context.Calls());
  std::vector<std::string> masters = absl::StrSplit(options.master, ',');
  if (masters.size() > 1) {
    const std::string leader = cli::LeaderSearch(masters, calls.credentials).Next(kLeaderTimeout);
    std::erase(masters, leader);
    if (!leader.empty()) masters.insert(masters.begin(), leader);
  }
  return std::make_unique<cli::MasterAdminClient>(absl::StrJoin(masters, ","), std::move(calls));
}

}  // namespace appendfs::csi
