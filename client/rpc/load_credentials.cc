#include "client/rpc/load_credentials.h"

#include <pwd.h>
#include <unistd.h>

#include <filesystem>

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
  APPENDFS_RETURN_IF_ERROR(WriteIdentityFile(identity, stored));
  return identity;
}

std::string DefaultIdentityName() {
  const passwd* const user = geteuid() == 0 ? nullptr : getpwuid(geteuid());
  if (user == nullptr) return HostSubjectName();
  return ToSubjectName(StrCat(user->pw_name, ".", HostSubjectName()));
}

}  // namespace appendfs
