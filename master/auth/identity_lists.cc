#include "master/auth/identity_lists.h"

#include <algorithm>
#include <set>

#include "absl/strings/numbers.h"
#include "common/security/subject.h"
#include "common/str_cat.h"
#include "master/state/format.h"
#include "master/state/paths.h"
#include "master/state/root_only.h"
#include "master/tables/layout.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

std::string DescribeIdentity(uint64_t number, const v1::IdentityRecord& identity) {
  return StrCat(RoleName(identity.role()), " ", identity.name(), " (number ", number, ")");
}

std::string PathOf(const KeyValueReader& tables, const v1::Export& guest_export) {
  const InodeId directory(guest_export.directory());
  if (directory == kRootInode) return "/";
  return PathOfDirectory(tables, directory).value_or("");
}

std::vector<uint64_t> FindClientsJoinedAs(const IdentityRecords& identities,
                                          const std::string& name) {
  const auto has_asked = [&name](const v1::IdentityRecord& identity) {
    if (RequestedName(identity) == name) return true;
    // Release 0.3.0 did not record the request, so any name with a suffix may stem from it.
    int suffix = 0;
    return identity.requested_name().empty() &&
           absl::SimpleAtoi(identity.name().substr(identity.name().rfind('-') + 1), &suffix) &&
           suffix > 1 && identity.name() == NameWithSuffix(name, suffix);
  };
  std::vector<uint64_t> numbers;
  for (const auto& [number, identity] : identities)
    if (!identity.ended() && !StoresClusterData(identity.role()) && has_asked(identity))
      numbers.push_back(number);
  std::ranges::reverse(numbers);
  return numbers;
}

namespace {

// The first host of a name gets it as its identity's name, but the operator may mean a later one.
absl::Status CheckNamesOneHost(const IdentityRecords& identities, const std::string& name) {
  constexpr size_t kMaxListedHosts = 5;
  std::vector<uint64_t> hosts = FindClientsJoinedAs(identities, name);
  for (const auto& [number, identity] : identities)
    if (!identity.ended() && identity.name() == name && std::ranges::count(hosts, number) == 0)
      hosts.push_back(number);
  std::erase_if(hosts, [&](uint64_t number) { return !IsMountRole(identities.at(number).role()); });
  if (hosts.size() < 2) return absl::OkStatus();
  std::string listed;
  for (size_t i = 0; i < std::min(hosts.size(), kMaxListedHosts); ++i)
    listed += StrCat(i == 0 ? "" : ", ", DescribeIdentity(hosts[i], identities.at(hosts[i])));
  return MakeError(
      v1::INVALID,
      StrCat(hosts.size(), " hosts have the name ", name, ": ", listed,
             hosts.size() > kMaxListedHosts ? ", ..." : "",
             "; give the number of the one that you mean, from 'appendfs admin identities'"));
}

}  // namespace

absl::StatusOr<uint64_t> ResolveIdentity(const IdentityRecords& identities, uint64_t number,
                                         const std::string& name) {
  const auto found = std::ranges::find_if(identities, [&](const auto& identity) {
    return !identity.second.ended() &&
           (number != 0 ? identity.first == number : identity.second.name() == name);
  });
  if (number == 0) APPENDFS_RETURN_IF_ERROR(CheckNamesOneHost(identities, name));
  if (found != identities.end()) return found->first;
  if (const auto others = FindClientsJoinedAs(identities, name); number == 0 && !others.empty())
    return MakeError(
        v1::NO_ENTRY,
        StrCat("there is no valid identity ", name, ", but ",
               DescribeIdentity(others.front(), identities.at(others.front())),
               " joined under that name and is valid; 'appendfs admin identities' lists all"));
  return MakeError(v1::NO_ENTRY,
                   StrCat("there is no valid identity ", number != 0 ? StrCat(number) : name,
                          "; 'appendfs admin identities' lists them"));
}

v1::IdentityInfo Describe(const KeyValueReader& tables, uint64_t number,
                          const v1::IdentityRecord& identity,
                          const std::vector<ConnectedPeer>& peers) {
  v1::IdentityInfo info;
  info.set_number(number);
  info.set_role(identity.role());
  info.set_name(identity.name());
  info.set_joined_ns(identity.joined_ns());
  info.set_invited_by(identity.invited_by());
  info.set_ended(identity.ended());
  info.set_connected(std::ranges::any_of(
      peers, [&](const ConnectedPeer& peer) { return peer.identity == number; }));
  info.set_server_id(identity.server_id());
  if (identity.has_export_()) {
    info.set_path(PathOf(tables, identity.export_()));
    *info.mutable_export_() = identity.export_();
  }
  return info;
}

absl::StatusOr<std::vector<v1::OpenConnection>> FindUnauthenticated(
    const KeyValueReader& tables, const std::vector<ConnectedPeer>& peers) {
  std::vector<v1::OpenConnection> open;
  const auto add = [&](v1::Role role, const std::string& description,
                       const std::string& join_blocker) {
    v1::OpenConnection& one = open.emplace_back();
    one.set_role(role);
    one.set_description(description);
    one.set_obstacle(join_blocker);
  };
  std::set<std::string> connected;
  for (const ConnectedPeer& peer : peers) {
    if (peer.identity == 0) add(peer.role, peer.description, peer.join_blocker);
    if (peer.role != v1::ROLE_MOUNT) connected.insert(peer.description);
  }
  // A closed cluster has no plaintext servers, and reading the state would walk all identities.
  APPENDFS_ASSIGN_OR_RETURN(const auto authority, FindAuthority(tables));
  if (authority && authority->refuses_open()) return open;
  APPENDFS_ASSIGN_OR_RETURN(const v1::SecurityState state, ReadSecurityState(tables));
  std::set<std::string> masters;
  APPENDFS_ASSIGN_OR_RETURN(const v1::MasterList list, GetMasters(tables));
  for (const v1::MasterMember& master : list.masters()) masters.insert(master.address());
  for (const std::string& address : state.open_servers())
    if (!connected.contains(address))
      add(masters.contains(address) ? v1::ROLE_MASTER : v1::ROLE_SERVER, address,
          "it is down: start it, or remove it from the cluster");
  return open;
}

absl::StatusOr<std::vector<std::string>> FindUnackedServers(const KeyValueReader& tables,
                                                            const std::vector<ConnectedPeer>& peers,
                                                            uint64_t state_number,
                                                            ServerId revoked) {
  std::set<uint64_t> acked = {revoked.value()};
  for (const ConnectedPeer& peer : peers)
    if (peer.server_id != 0 && peer.state_number >= state_number) acked.insert(peer.server_id);
  std::vector<std::string> unacked;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kServers, "", "", [&](std::string_view key, std::string_view value) {
        v1::ServerRecord server;
        if (!acked.contains(layout::DecodeNumber(key).value_or(0)) &&
            server.ParseFromArray(value.data(), static_cast<int>(value.size())))
          unacked.push_back(server.address());
        return true;
      }));
  return unacked;
}

}  // namespace appendfs
