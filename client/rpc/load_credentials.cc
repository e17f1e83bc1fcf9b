#include "client/rpc/load_credentials.h"

#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "absl/strings/str_join.h"
#include "common/link/address_probe.h"
#include "common/str_cat.h"

namespace appendfs {

absl::StatusOr<std::optional<StoredIdentity>> FindOwnIdentity(const std::string& masters,
                                                              const std::string& identity,
                                                              v1::Role preferred,
                                                              const SavedIdentities& saved) {
  if (identity == kNoIdentity) return std::nullopt;
  if (identity.empty()) return saved.Find(masters, preferred);
  absl::StatusOr<StoredIdentity> stored = ReadIdentityFile(identity);
  if (HasReason(stored.status(), v1::NO_ENTRY)) return std::nullopt;
  return stored;
}

absl::StatusOr<std::optional<StoredIdentity>> FindIdentityInCluster(const std::string& cluster_uuid,
                                                                    const std::string& identity,
                                                                    v1::Role preferred,
                                                                    const SavedIdentities& saved) {
  if (identity.empty()) return saved.FindByCluster(cluster_uuid, preferred);
  APPENDFS_ASSIGN_OR_RETURN(auto stored, FindOwnIdentity("", identity, preferred, saved));
  if (!stored || stored->identity->subject().cluster_uuid == cluster_uuid) return stored;
  return MakeError(v1::WRONG_CLUSTER,
                   StrCat(identity, " is an identity in cluster ",
                          stored->identity->subject().cluster_uuid, ", not in ", cluster_uuid));
}

absl::StatusOr<std::optional<StoredIdentity>> FindIdentityAfterRefusal(
    const absl::Status& refusal, v1::Role preferred, const SavedIdentities& saved) {
  if (!HasReason(refusal, v1::ACCESS_DENIED)) return std::nullopt;
  const std::string named = ToProto(refusal).cluster_uuid();
  if (named.empty()) return std::nullopt;
  return saved.FindByCluster(named, preferred);
}

AddressList SavedMasters(const StoredIdentity& stored) {
  AddressList saved = SplitAddressList(stored.masters);
  std::ranges::reverse(saved);
  // `appendfs join` adds these as second names of the masters on this host.
  const auto is_second_name = [](const std::string& one) { return one.starts_with("localhost:"); };
  if (!std::ranges::all_of(saved, is_second_name)) std::erase_if(saved, is_second_name);
  return saved;
}

AddressList OtherSavedMasters(const std::string& masters, const StoredIdentity& stored) {
  const AddressList named = SplitAddressList(masters);
  if (!HaveCommonAddress(named, SplitAddressList(stored.masters))) return {};
  AddressList others = SavedMasters(stored);
  for (const std::string& address : named) std::erase(others, address);
  return others;
}

AddressList FindReplacementMasters(const std::string& masters, const StoredIdentity& stored) {
  const AddressList others = OtherSavedMasters(masters, stored);
  return others.empty() || IsAnyListening(SplitAddressList(masters)) ? AddressList() : others;
}

bool LearnMasters(const std::string& masters, const std::string& identity,
                  const AddressList& announced, StoredIdentity& stored) {
  // A saved name is never tried in plaintext again. A loopback address may be a tunnel, which leads
  // elsewhere tomorrow, and an explicit identity file is used for every name anyway.
  AddressList names = SplitAddressList(masters);
  if (!identity.empty() || HaveCommonAddress(names, SplitAddressList(stored.masters)))
    names.clear();
  std::erase_if(names, IsLoopbackAddress);
  const std::string before = stored.masters;
  AddMasters(absl::StrJoin(MergeAddresses(names, announced), ","), stored);
  return stored.masters != before;
}

absl::StatusOr<std::shared_ptr<Credentials>> LoadCredentials(const std::string& masters,
                                                             const std::string& identity) {
  auto credentials = std::make_shared<Credentials>();
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<StoredIdentity> stored,
                            FindOwnIdentity(masters, identity, v1::ROLE_OPERATOR));
  if (stored) APPENDFS_RETURN_IF_ERROR(InstallIdentity(*stored, *credentials));
  return credentials;
}

bool Replaces(const Identity& found, const Identity* present) {
  if (present == nullptr) return true;
  const bool is_older =
      found.subject() == present->subject() && found.subject().key < present->subject().key;
  return !is_older && !found.HasSameCertificates(*present);
}

absl::Status InstallIdentity(const StoredIdentity& stored, Credentials& credentials) {
  APPENDFS_RETURN_IF_ERROR(credentials.SetIdentity(stored.identity));
  credentials.UpdateState(stored.state);
  return absl::OkStatus();
}

absl::StatusOr<std::string> SaveIdentityTo(const StoredIdentity& stored,
                                           const std::string& identity) {
  if (identity.empty()) return SavedIdentities::OfThisUser().Save(stored);
  const std::filesystem::path directory = std::filesystem::path(identity).parent_path();
  std::error_code error;
  if (!directory.empty()) std::filesystem::create_directories(directory, error);
  if (error) return ErrnoError("make directory", directory.string(), error.value());
  // A host that joins again after its masters have moved may still name the old ones in fstab.
  StoredIdentity merged = stored;
  if (const absl::StatusOr<StoredIdentity> old = ReadIdentityFile(identity);
      old.ok() &&
      old->identity->subject().cluster_uuid == stored.identity->subject().cluster_uuid) {
    merged.masters = old->masters;
    AddMasters(stored.masters, merged);
  }
  APPENDFS_RETURN_IF_ERROR(WriteIdentityFile(identity, merged));
  return identity;
}

std::string DefaultIdentityName() {
  const passwd* const user = geteuid() == 0 ? nullptr : getpwuid(geteuid());
  if (user == nullptr) return HostSubjectName();
  return ToSubjectName(StrCat(user->pw_name, ".", HostSubjectName()));
}

}  // namespace appendfs
