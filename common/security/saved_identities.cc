#include "common/security/saved_identities.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <system_error>
#include <utility>
#include <vector>

#include "common/config/user_config.h"
#include "common/os/file_system.h"
#include "common/str_cat.h"
#include "common/util/address_list.h"

namespace appendfs {
namespace {

namespace fs = std::filesystem;

constexpr char kDirectory[] = "identities";
constexpr std::string_view kSuffix = ".pem";

// Returns the identity files in a directory, newest first. Returns none if the directory is missing
// or unreadable.
std::vector<std::string> FilesIn(const std::string& directory) {
  std::vector<std::pair<fs::file_time_type, std::string>> files;
  std::error_code error;
  for (fs::directory_iterator entry(directory, error), end; !error && entry != end;
       entry.increment(error)) {
    std::error_code gone;
    const fs::file_time_type written = entry->last_write_time(gone);
    if (!gone && entry->path().extension() == kSuffix) files.emplace_back(written, entry->path());
  }
  std::ranges::sort(files, std::greater<>());
  std::vector<std::string> paths;
  for (auto& [written, path] : files) paths.push_back(std::move(path));
  return paths;
}

}  // namespace

SavedIdentities SavedIdentities::OfThisUser() {
  return {UserConfigPath(kDirectory), SystemConfigPath(kDirectory)};
}

absl::StatusOr<std::optional<StoredIdentity>> SavedIdentities::Find(const std::string& masters,
                                                                    v1::Role preferred) const {
  const std::unique_ptr<FileSystem> files = MakePosixFileSystem();
  const auto lists_a_master = [&](const std::string& path) {
    return HaveCommonAddress(SplitAddressList(MastersInFile(*files, path)),
                             SplitAddressList(masters));
  };
  return FindIf(lists_a_master, preferred);
}

absl::StatusOr<std::optional<StoredIdentity>> SavedIdentities::FindByCluster(
    const std::string& cluster_uuid, v1::Role preferred) const {
  const auto is_of_cluster = [&](const std::string& path) {
    const absl::StatusOr<StoredIdentity> stored = ReadIdentityFile(path);
    if (stored.ok()) return stored->identity->subject().cluster_uuid == cluster_uuid;
    // Report a damaged file, but skip that of another user.
    return fs::path(path).filename().string().starts_with(cluster_uuid) &&
           ::access(path.c_str(), R_OK) == 0;
  };
  return FindIf(is_of_cluster, preferred);
}

std::vector<std::string> SavedIdentities::Clusters() const {
  std::set<std::string> clusters;
  for (const std::string& directory : {user_dir_, shared_})
    for (const std::string& path : FilesIn(directory))
      if (const absl::StatusOr<StoredIdentity> stored = ReadIdentityFile(path); stored.ok())
        clusters.insert(stored->identity->subject().cluster_uuid);
  return {clusters.begin(), clusters.end()};
}

absl::StatusOr<std::optional<StoredIdentity>> SavedIdentities::FindIf(
    absl::FunctionRef<bool(const std::string& path)> matches, v1::Role preferred) const {
  std::optional<StoredIdentity> first;
  for (const std::string& directory : {user_dir_, shared_}) {
    if (directory.empty()) continue;
    for (const std::string& path : FilesIn(directory)) {
      if (!matches(path)) continue;
      APPENDFS_ASSIGN_OR_RETURN(StoredIdentity stored, ReadIdentityFile(path));
      const v1::Role role = stored.identity->subject().role;
      if (preferred == v1::ROLE_UNSPECIFIED || role == preferred ||
          (IsMountRole(role) && IsMountRole(preferred)))
        return stored;
      if (!first) first = std::move(stored);
    }
  }
  return first;
}

absl::StatusOr<std::string> SavedIdentities::MakeDirectoryFor(v1::Role role) const {
  const std::string& directory = IsMountRole(role) && ::geteuid() == 0 ? shared_ : user_dir_;
  if (directory.empty())
    return MakeError(v1::NO_ENTRY,
                     "cannot save the identity, because this user has no home directory: set HOME");
  std::error_code error;
  fs::create_directories(directory, error);
  if (error) return ErrnoError("make directory", directory, error.value());
  return directory;
}

std::string SavedIdentities::PathFor(const Subject& subject) const {
  const bool is_mount = IsMountRole(subject.role), is_host = is_mount && ::geteuid() == 0;
  // A mount that joins automatically must not overwrite its user's identity.
  return StrCat(is_host ? shared_ : user_dir_, "/", subject.cluster_uuid,
                is_mount && !is_host ? "-mount" : "", kSuffix);
}

absl::StatusOr<std::string> SavedIdentities::Save(const StoredIdentity& stored) const {
  const Subject& subject = stored.identity->subject();
  APPENDFS_RETURN_IF_ERROR(MakeDirectoryFor(subject.role).status());
  std::string path = PathFor(subject);
  // `appendfs cluster start` saves a link. A new key must reach its target, or the programs that
  // name that file would be locked out.
  if (const auto held = ReadIdentityFile(path); held.ok() && held->identity->subject() == subject) {
    std::error_code error;
    path = fs::canonical(path, error);
    if (error) return ErrnoError("open", PathFor(subject), error.value());
  }
  // Other programs of this host may know the masters by other addresses.
  const std::unique_ptr<FileSystem> files = MakePosixFileSystem();
  StoredIdentity saved = stored;
  saved.masters = MastersInFile(*files, path);
  AddMasters(stored.masters, saved);
  APPENDFS_RETURN_IF_ERROR(WriteIdentityFile(*files, path, saved));
  return path;
}

}  // namespace appendfs
