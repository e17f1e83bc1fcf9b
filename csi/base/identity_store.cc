#include "csi/base/identity_store.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <sys/stat.h>

#include <filesystem>

#include "common/security/secrets.h"
#include "common/security/subject.h"
#include "common/str_cat.h"

namespace appendfs::csi {

absl::StatusOr<bool> IdentityStore::Redeem(const std::string& key,
                                           const std::optional<JoinToken>& token, v1::Role role) {
  const std::string directory = StrCat(directory_, "/", key), hash_path = directory + "/token";
  const std::string next_path = directory + "/next.pem";
  APPENDFS_ASSIGN_OR_RETURN(const bool has_current, files_.Exists(PathOf(key)));
  APPENDFS_ASSIGN_OR_RETURN(const bool has_next, files_.Exists(next_path));
  const bool exists = has_current || has_next;
  if (!token) {
    if (exists) return has_next;
    return MakeError(v1::ACCESS_DENIED,
                     StrCat(PathOf(key), " does not exist, and there is no join token"));
  }
  const std::string hash = Sha256(token->secret);
  if (exists && ReadWholeFile(files_, hash_path).value_or("") == hash) return has_next;

  // Write a file first, so that a full or read-only disk does not use up the token.
  APPENDFS_RETURN_IF_ERROR(files_.MakeDirectory(directory));
  APPENDFS_RETURN_IF_ERROR(files_.SyncDirectory(directory_));
  APPENDFS_RETURN_IF_ERROR(ReplacePrivateFile(files_, hash_path, "joining"));
  const absl::Status joined = JoinAndSave(next_path, *token, role);
  // An earlier process may have been killed after it saved the identity for this token.
  if (exists && HasReason(joined, v1::ACCESS_DENIED))
    LOG(WARNING) << "keeping the identity in " << directory << ": " << joined.message();
  else
    APPENDFS_RETURN_IF_ERROR(joined);
  APPENDFS_RETURN_IF_ERROR(ReplacePrivateFile(files_, hash_path, hash));
  return has_next || joined.ok();
}

absl::Status IdentityStore::Activate(const std::string& key) {
  const std::string directory = StrCat(directory_, "/", key);
  APPENDFS_RETURN_IF_ERROR(files_.Rename(directory + "/next.pem", PathOf(key)));
  return files_.SyncDirectory(directory);
}

absl::Status IdentityStore::JoinAndSave(const std::string& path, JoinToken token, v1::Role role) {
  constexpr Duration kJoinTimeout = std::chrono::seconds(20);
  ClusterJoiner* joiner = nullptr;
  {
    absl::MutexLock lock(&mutex_);
    joiner = &joiners_[path];
  }
  token.masters = masters_;  // the token lists only the masters that existed when it was created
  APPENDFS_ASSIGN_OR_RETURN(const StoredIdentity stored,
                            joiner->Join(token, HostSubjectName(), {.role = role}, kJoinTimeout));
  {
    absl::MutexLock lock(&mutex_);
    joiners_.erase(path);
  }
  return WriteIdentityFile(files_, path, stored);
}

std::vector<std::string> IdentityStore::Keys() const {
  return files_.List(directory_).value_or(std::vector<std::string>());
}

void IdentityStore::Touch(const std::string& key) const {
  utimensat(AT_FDCWD, StrCat(directory_, "/", key, "/token").c_str(), nullptr, 0);
}

void IdentityStore::RemoveIfOlder(const std::string& key, Duration age) const {
  const std::string directory = StrCat(directory_, "/", key);
  struct stat info = {};
  if (stat((directory + "/token").c_str(), &info) != 0) return;
  if (Duration(SystemClock().WallNanos()) - std::chrono::seconds(info.st_mtime) < age) return;
  std::error_code ignored;  // leftovers are harmless
  for (const char* name : {"/identity.pem", "/next.pem", "/token", ""})
    std::filesystem::remove(directory + name, ignored);
}

}  // namespace appendfs::csi
