#include "cli/cluster/identities.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "cli/support/master_admin_client.h"
#include "client/rpc/load_credentials.h"
#include "common/link/join.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr std::chrono::seconds kJoinTimeout{5};
// Timeout for creating an invitation, which may wait for chunkservers to acknowledge a change.
constexpr std::chrono::seconds kInviteTimeout{15};

bool PathExists(const std::string& path) {
  std::error_code error;
  return std::filesystem::exists(path, error);
}

bool BootstrapsClosedCluster(const ClusterProcess& process) {
  return std::ranges::find(process.options, kClosedFlag) != process.options.end();
}

// Returns true if any data directory of the server has an identity file. The server repairs the
// other copies itself.
bool HasIdentity(const ClusterProcess& server) {
  std::vector<std::string> directories{server.data_dir};
  for (size_t i = 1; i < server.options.size(); ++i)
    if (server.options[i - 1] == "--data-dir") directories.push_back(server.options[i]);
  return std::ranges::any_of(directories, [](const std::string& directory) {
    return PathExists(directory + "/identity.pem");
  });
}

std::string LocalSockets(const ClusterLayout& layout) {
  std::string sockets;
  for (const ClusterProcess& process : layout.processes)
    if (process.role == "master" && PathExists(process.data_dir + "/admin.sock"))
      sockets += StrCat(sockets.empty() ? "" : ",", "unix:", process.data_dir, "/admin.sock");
  return sockets;
}

// Returns a single-use join token for `name`. An existing identity with that name is revoked.
absl::StatusOr<std::string> Invite(const ClusterLayout& layout, v1::Role role,
                                   const std::string& name) {
  const std::string sockets = LocalSockets(layout);
  if (sockets.empty())
    return MakeError(v1::UNREACHABLE,
                     StrCat("cannot create an identity for ", name, ": no master is running"));
  const MasterAdminClient master(sockets, {kInviteTimeout, nullptr});
  v1::InviteRequest request;
  request.set_role(role);
  request.set_name(name);
  absl::StatusOr<v1::InviteResponse> invitation = master.Call(request);
  if (HasReason(invitation.status(), v1::ENTRY_EXISTS)) {
    // The process has lost its identity file, so revoke the old identity.
    v1::EndIdentityRequest lost;
    lost.set_name(name);
    APPENDFS_RETURN_IF_ERROR(master.Call(lost).status());
    invitation = master.Call(request);
  }
  if (!invitation.ok()) return invitation.status();
  return invitation->line();
}

}  // namespace

bool HasIdentities(const ClusterLayout& layout) {
  return std::ranges::any_of(layout.processes, [](const ClusterProcess& process) {
    return process.role == "master" && (BootstrapsClosedCluster(process) || HasIdentity(process));
  });
}

std::string ClusterIdentities::FileOf(std::string_view name) const {
  return StrCat(dir_, "/identities/", name, ".pem");
}

absl::Status ClusterIdentities::Join(const ClusterLayout& layout, v1::Role role,
                                     const std::string& name) const {
  APPENDFS_ASSIGN_OR_RETURN(const std::string text, Invite(layout, role, name));
  APPENDFS_ASSIGN_OR_RETURN(const JoinToken line, ParseJoinToken(text));
  APPENDFS_ASSIGN_OR_RETURN(const StoredIdentity joined, appendfs::Join(line, name, kJoinTimeout));
  return SaveIdentityTo(joined, FileOf(name)).status();
}

absl::StatusOr<CallOptions> ClusterIdentities::Calls(const ClusterLayout& layout,
                                                     std::chrono::milliseconds timeout) {
  if (!operator_ && HasIdentities(layout)) {
    const std::string file = OperatorFile();
    if (!PathExists(file)) APPENDFS_RETURN_IF_ERROR(Join(layout, v1::ROLE_OPERATOR, kOperator));
    APPENDFS_ASSIGN_OR_RETURN(operator_, LoadCredentials(layout.Masters(), file));
  }
  return CallOptions{timeout, operator_, nullptr};
}

absl::Status ClusterIdentities::LinkOperator() const {
  APPENDFS_ASSIGN_OR_RETURN(const StoredIdentity stored, ReadIdentityFile(OperatorFile()));
  const SavedIdentities saved = SavedIdentities::OfThisUser();
  APPENDFS_RETURN_IF_ERROR(saved.MakeDirectoryFor(v1::ROLE_OPERATOR).status());
  const std::string link = saved.PathFor(stored.identity->subject());
  if (PathExists(link)) return absl::OkStatus();
  std::error_code error;
  std::filesystem::remove(link, error);  // it dangles if the cluster's directory was moved
  std::filesystem::create_symlink(OperatorFile(), link, error);
  return error ? ErrnoError("create", link, error.value()) : absl::OkStatus();
}

void ClusterIdentities::UnlinkOperator() const {
  const absl::StatusOr<StoredIdentity> stored = ReadIdentityFile(OperatorFile());
  if (!stored.ok()) return;
  const std::string link = SavedIdentities::OfThisUser().PathFor(stored->identity->subject());
  std::error_code no_link;
  if (std::filesystem::read_symlink(link, no_link) == OperatorFile())
    std::filesystem::remove(link, no_link);
}

absl::StatusOr<std::vector<std::string>> ClusterIdentities::Admit(
    const ClusterLayout& layout, const ClusterProcess& process) const {
  if (process.role == "mount") {
    const std::string file = FileOf(process.name);
    if (HasIdentities(layout) && !PathExists(file))
      APPENDFS_RETURN_IF_ERROR(Join(layout, v1::ROLE_MOUNT, process.name));
    // The mount also saves an identity to this file if it enrolls while running.
    return std::vector<std::string>{StrCat("APPENDFS_IDENTITY=", file)};
  }
  const bool is_master = process.role == "master";
  // An existing master issues its own certificate, so it needs no join token.
  const bool is_known =
      HasIdentity(process) || (is_master && (BootstrapsClosedCluster(process) ||
                                             PathExists(process.data_dir + "/cluster")));
  if (is_known || !HasIdentities(layout)) return std::vector<std::string>();
  APPENDFS_ASSIGN_OR_RETURN(
      const std::string line,
      Invite(layout, is_master ? v1::ROLE_MASTER : v1::ROLE_SERVER, process.name));
  return std::vector<std::string>{StrCat("APPENDFS_JOIN=", line)};
}

}  // namespace appendfs::cli
