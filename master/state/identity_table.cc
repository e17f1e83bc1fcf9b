#include "master/state/identity_table.h"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "master/state/format.h"
#include "master/state/root_only.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "master/tables/restore_keys.h"
#include "proto/backup.pb.h"

namespace appendfs {
namespace {

// Reads the records with keys such as "identity.7", by number. Skips those for which `is_wanted`
// rejects the serialized value.
template <class Record>
absl::StatusOr<std::map<uint64_t, Record>> ReadNumbered(
    const KeyValueReader& tables, std::string_view prefix,
    absl::FunctionRef<bool(std::string_view)> is_wanted = [](std::string_view) { return true; }) {
  std::map<uint64_t, Record> records;
  bool parses = true;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kMeta, prefix, "", [&](std::string_view key, std::string_view value) {
        if (!is_wanted(value)) return true;
        const std::optional<uint64_t> number = layout::NumberIn(key, prefix);
        parses =
            number && records[*number].ParseFromArray(value.data(), static_cast<int>(value.size()));
        return parses;
      }));
  if (!parses)
    return MakeError(v1::INPUT_OUTPUT, StrCat("the metadata tables are damaged: an ",
                                              Record::descriptor()->name(), " does not parse"));
  return records;
}

// Marks as revoked the identity numbers that only the lost masters may have issued before a
// restore. Their status is unknown.
absl::Status RevokeLostIdentities(const KeyValueReader& tables, const IdentityRecords& identities,
                                  uint64_t forgotten_below, v1::SecurityState& state) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::RestoreRecord> restored,
                            GetRecord<v1::RestoreRecord>(tables, Table::kMeta, kRestoredKey));
  if (!restored) return absl::OkStatus();
  for (uint64_t number = std::max(restored->identities_from(), forgotten_below);
       number < restored->identities_below(); ++number)
    if (!identities.contains(number)) state.add_ended(number);
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> ForgottenBelow(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const auto stored,
                            tables.Get(Table::kMeta, layout::kForgottenIdentitiesKey));
  if (!stored) return 0;
  return GetNumber(tables, layout::kForgottenIdentitiesKey);
}

// Adds the gaps between the records below `forgotten_below`. Numbers are never reused, so each
// number in a gap belonged to a revoked identity or to an invitation.
void AddEndedRanges(const IdentityRecords& identities, uint64_t forgotten_below,
                    v1::SecurityState& state) {
  uint64_t first = 1;
  const auto add_gap_before = [&](uint64_t number) {
    if (first < number) {
      v1::IdentityRange& range = *state.add_ended_ranges();
      range.set_first(first);
      range.set_last(number - 1);
    }
    first = number + 1;
  };
  for (const auto& [number, identity] : identities)
    if (number < forgotten_below) add_gap_before(number);
  add_gap_before(forgotten_below);
}

absl::StatusOr<std::set<uint64_t>> IdentitiesWithSessions(const KeyValueReader& tables) {
  std::set<uint64_t> owners;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kSessions, "", "", [&](std::string_view, std::string_view value) {
        v1::SessionRecord session;
        if (session.ParseFromArray(value.data(), static_cast<int>(value.size())))
          owners.insert(session.identity());
        return true;
      }));
  return owners;
}

// Adds the addresses of the chunkservers and masters that have not presented an identity yet.
absl::Status AddOpenServers(const KeyValueReader& tables, const IdentityRecords& identities,
                            v1::SecurityState& state) {
  std::set<uint64_t> servers;
  std::set<std::string> masters;
  for (const auto& [number, identity] : identities) {
    if (identity.ended()) continue;
    if (identity.server_id() != 0) servers.insert(identity.server_id());
    if (identity.seen()) masters.insert(identity.master());
  }
  APPENDFS_ASSIGN_OR_RETURN(const v1::MasterList list, GetMasters(tables));
  for (const v1::MasterMember& master : list.masters())
    if (!masters.contains(master.address())) state.add_open_servers(master.address());
  return tables.Scan(Table::kServers, "", "", [&](std::string_view key, std::string_view value) {
    v1::ServerRecord server;
    if (!servers.contains(layout::DecodeNumber(key).value_or(0)) &&
        server.ParseFromArray(value.data(), static_cast<int>(value.size())))
      state.add_open_servers(server.address());
    return true;
  });
}

}  // namespace

absl::StatusOr<std::optional<v1::AuthorityRecord>> FindAuthority(const KeyValueReader& tables) {
  return GetRecord<v1::AuthorityRecord>(tables, Table::kMeta, layout::kAuthorityKey);
}

absl::StatusOr<v1::AuthorityRecord> GetAuthority(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::AuthorityRecord> authority, FindAuthority(tables));
  if (authority) return *std::move(authority);
  return MakeError(v1::NOT_SUPPORTED,
                   "this cluster is open and has no identities: use 'appendfs admin invite' and "
                   "'appendfs admin close' to enable authentication");
}

absl::Status CheckMayCopyMetadata(const KeyValueReader& tables,
                                  const std::optional<Subject>& caller) {
  if (caller && caller->role == v1::ROLE_MASTER)
    return CheckInviterOfIdentity(tables, caller->number);
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::AuthorityRecord> authority,
                            FindAuthority(tables));
  if (!authority) return absl::OkStatus();
  return MakeError(v1::ACCESS_DENIED,
                   "the metadata contains the CA key and is only sent to invited masters: start "
                   "this master with --join and a token from 'appendfs admin invite master'");
}

absl::StatusOr<IdentityRecords> ReadIdentities(const KeyValueReader& tables) {
  return ReadNumbered<v1::IdentityRecord>(tables, layout::kIdentityPrefix);
}

absl::StatusOr<std::optional<v1::IdentityRecord>> FindIdentity(const KeyValueReader& tables,
                                                               uint64_t number) {
  return GetRecord<v1::IdentityRecord>(tables, Table::kMeta,
                                       StrCat(layout::kIdentityPrefix, number));
}

absl::StatusOr<IdentityRecords> ReadIdentities(const KeyValueReader& tables,
                                               const std::vector<uint64_t>& numbers) {
  IdentityRecords identities;
  for (const uint64_t number : numbers) {
    APPENDFS_ASSIGN_OR_RETURN(auto identity, FindIdentity(tables, number));
    if (identity) identities[number] = *std::move(identity);
  }
  return identities;
}

absl::StatusOr<std::vector<uint64_t>> IdentityNumbersFrom(const KeyValueReader& tables,
                                                          uint64_t first) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t next, GetNumber(tables, layout::kNextIdentityKey));
  std::vector<uint64_t> numbers;
  for (uint64_t number = first; number < next; ++number) numbers.push_back(number);
  return numbers;
}

absl::StatusOr<IdentityRecords> ReadIdentitiesWith(const KeyValueReader& tables,
                                                   std::initializer_list<std::string_view> texts) {
  return ReadNumbered<v1::IdentityRecord>(
      tables, layout::kIdentityPrefix, [&](std::string_view value) {
        return std::ranges::any_of(
            texts, [&](std::string_view text) { return value.find(text) != value.npos; });
      });
}

absl::StatusOr<v1::IdentityRecord*> FindValidIdentity(IdentityRecords& identities,
                                                      uint64_t number) {
  const auto found = identities.find(number);
  if (found == identities.end())
    return MakeError(v1::ACCESS_DENIED,
                     StrCat("identity ", number, " does not exist in this cluster"));
  if (found->second.ended())
    return MakeError(v1::ACCESS_DENIED,
                     StrCat("identity ", number, " (", found->second.name(),
                            ") has been revoked: join again with a new join token"));
  return &found->second;
}

std::string NameWithSuffix(const std::string& name, int suffix) {
  const std::string end = StrCat("-", suffix);
  return name.substr(0, kMaxIdentityName - end.size()) + end;
}

const std::string& RequestedName(const v1::IdentityRecord& identity) {
  return identity.requested_name().empty() ? identity.name() : identity.requested_name();
}

absl::StatusOr<InvitationRecords> ReadInvitations(const KeyValueReader& tables) {
  return ReadNumbered<v1::InvitationRecord>(tables, layout::kInvitationPrefix);
}

std::string PerHostSecretHash(const std::string& secret_hash) { return "per-host " + secret_hash; }

bool Redeems(const std::string& secret_hash, const v1::InvitationRecord& invitation) {
  return invitation.secret_hash() ==
         (invitation.per_host() ? PerHostSecretHash(secret_hash) : secret_hash);
}

absl::Status NoSuchInvitation() {
  return MakeError(v1::ACCESS_DENIED,
                   "invalid join token: already used, expired, revoked or truncated; ask an "
                   "operator for a new one ('appendfs admin invite')");
}

void PutIdentity(KeyValueTransaction& tables, uint64_t number, const v1::IdentityRecord& record) {
  PutRecord(tables, Table::kMeta, StrCat(layout::kIdentityPrefix, number), record);
}

std::vector<std::string> TrustedCas(const v1::AuthorityRecord& authority) {
  const bool is_only_one = authority.number() == 0 && authority.next_certificate().empty() &&
                           authority.outside().empty();
  if (is_only_one) return {};
  std::vector<std::string> trusted = {authority.certificate()};
  if (!authority.next_certificate().empty()) trusted.push_back(authority.next_certificate());
  if (!authority.former_certificate().empty() && !authority.leaked())
    trusted.push_back(authority.former_certificate());
  trusted.insert(trusted.end(), authority.outside().begin(), authority.outside().end());
  return trusted;
}

absl::StatusOr<v1::SecurityState> ReadSecurityState(const KeyValueReader& tables) {
  v1::SecurityState state;
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::AuthorityRecord> authority,
                            FindAuthority(tables));
  if (!authority) return state;
  state.set_number(authority->state_number());
  state.set_refuses_open(authority->refuses_open());
  APPENDFS_ASSIGN_OR_RETURN(const IdentityRecords identities, ReadIdentities(tables));
  for (const auto& [number, identity] : identities) {
    if (identity.ended()) {
      state.add_ended(number);
      if (identity.retired()) state.add_retired(number);
    } else if (identity.key_floor() != 0) {
      v1::KeyFloor& floor = *state.add_keys();
      floor.set_number(number);
      floor.set_key(identity.key_floor());
    }
  }
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t forgotten_below, ForgottenBelow(tables));
  AddEndedRanges(identities, forgotten_below, state);
  APPENDFS_RETURN_IF_ERROR(RevokeLostIdentities(tables, identities, forgotten_below, state));
  for (std::string& one : TrustedCas(*authority)) state.add_authorities(std::move(one));
  *state.mutable_distrusted() = authority->distrusted();
  if (!authority->refuses_open())
    APPENDFS_RETURN_IF_ERROR(AddOpenServers(tables, identities, state));
  return state;
}

absl::Status RaiseStateNumber(KeyValueTransaction& tables) {
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::AuthorityRecord> authority, FindAuthority(tables));
  if (!authority) return absl::OkStatus();
  authority->set_state_number(authority->state_number() + 1);
  PutRecord(tables, Table::kMeta, layout::kAuthorityKey, *authority);
  return absl::OkStatus();
}

absl::Status ForgetRevokedIdentities(KeyValueTransaction& tables, size_t keep, uint64_t spared) {
  constexpr size_t kMaxPerOperation = 1000;  // bounds the size of the log entry
  APPENDFS_ASSIGN_OR_RETURN(const IdentityRecords identities, ReadIdentities(tables));
  std::vector<uint64_t> revoked;
  // Revoked servers are few, and stay listed by name.
  for (const auto& [number, identity] : identities)
    if (identity.ended() && !StoresClusterData(identity.role()) && !IsExternalIdentity(number))
      revoked.push_back(number);
  if (revoked.size() <= keep) return absl::OkStatus();
  size_t excess = std::min(revoked.size() - keep, kMaxPerOperation);
  // The record names the identity that may take over a spool's session.
  APPENDFS_ASSIGN_OR_RETURN(const std::set<uint64_t> owners, IdentitiesWithSessions(tables));
  APPENDFS_ASSIGN_OR_RETURN(uint64_t forgotten_below, ForgottenBelow(tables));
  for (const uint64_t number : revoked) {
    if (number == spared || owners.contains(number)) continue;
    tables.Delete(Table::kMeta, StrCat(layout::kIdentityPrefix, number));
    forgotten_below = std::max(forgotten_below, number + 1);
    if (--excess == 0) break;
  }
  if (forgotten_below == 0) return absl::OkStatus();
  PutNumber(tables, layout::kForgottenIdentitiesKey, forgotten_below);
  return absl::OkStatus();
}

absl::Status RevokeIdentityOf(ServerId server, KeyValueTransaction& tables) {
  APPENDFS_ASSIGN_OR_RETURN(IdentityRecords identities, ReadIdentities(tables));
  for (auto& [number, identity] : identities) {
    if (identity.server_id() != server.value() || identity.ended()) continue;
    identity.set_ended(true);
    PutIdentity(tables, number, identity);
  }
  return RaiseStateNumber(tables);
}

}  // namespace appendfs
