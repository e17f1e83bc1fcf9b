#include "csi/controller/volume_store.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/support/master_admin_client.h"
#include "cli/support/paths.h"
#include "client/appendfs.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/util/units.h"
#include "csi/base/names.h"
#include "csi/base/volume_parameters.h"
#include "csi/controller/admin_connection.h"
#include "csi/controller/attachments.h"

namespace appendfs::csi {
namespace {

constexpr std::string_view kRecordPrefix = "v1;";
constexpr uint64_t kDefaultCapacityBytes = uint64_t{1} << 30;
// The user and group of a new volume's directory. Pods that run as this user need no `fsGroup`.
constexpr uint32_t kDefaultOwner = 1000;

using EntryVisitor =
    absl::FunctionRef<absl::Status(InodeId parent, const DirectoryEntry&, const std::string& path)>;

// The functions that set a volume's rules can be repeated after a failure, because they change the
// quota last.

absl::Status ApplyExpiry(const cli::MasterAdminClient& admin, const std::string& path,
                         uint64_t after_seconds, uint64_t above_bytes) {
  if (after_seconds == 0 && above_bytes == 0) return absl::OkStatus();
  v1::SetExpiryRequest request;
  request.set_path(path);
  if (after_seconds != 0) request.set_after_seconds(after_seconds);
  if (above_bytes != 0) request.set_above_bytes(above_bytes);
  APPENDFS_ASSIGN_OR_RETURN(const v1::SetExpiryResponse response, admin.Call(request));
  if (response.applied()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      StrCat(path, " already has files that would expire: move them out of the new volume"));
}

absl::Status RaiseExpiryLimit(const cli::MasterAdminClient& admin, const std::string& path,
                              uint64_t old_bytes, uint64_t new_bytes) {
  if (new_bytes <= old_bytes) return absl::OkStatus();
  v1::ListExpiryRequest list;
  list.set_path(path);
  APPENDFS_ASSIGN_OR_RETURN(const v1::ListExpiryResponse rules, admin.Call(list));
  for (const v1::ExpiryInfo& rule : rules.directories()) {
    // Keep a limit that an operator has changed.
    if (rule.path() != path || rule.above_bytes() != old_bytes) continue;
    // Setting a rule would resume it, which is the operator's decision after a restore.
    if (rule.state() == v1::ExpiryInfo::PAUSED)
      return absl::FailedPreconditionError(StrCat(path, ": ", rule.problem()));
    v1::SetExpiryRequest request;
    request.set_path(path);
    request.set_above_bytes(new_bytes);
    request.set_confirmed(true);  // a higher limit removes only files that were already due
    return admin.Call(request).status();
  }
  return absl::OkStatus();
}

// Returns the byte quota of the directory itself, or 0 if it has none.
absl::StatusOr<uint64_t> GetCapacity(const cli::MasterAdminClient& admin, const std::string& path) {
  v1::ListQuotasRequest request;
  request.set_path(path);
  APPENDFS_ASSIGN_OR_RETURN(const v1::ListQuotasResponse response, admin.Call(request));
  for (const v1::QuotaInfo& quota : response.quotas())
    if (quota.path() == path) return quota.max_bytes();
  return 0;
}

// Sets all rules of a new volume.
absl::Status ApplyRules(const cli::MasterAdminClient& admin, const std::string& path,
                        const VolumeParameters& parameters, uint64_t capacity_bytes) {
  APPENDFS_RETURN_IF_ERROR(ApplyExpiry(admin, path, parameters.expire_after_seconds,
                                       parameters.ExpireAboveBytes(capacity_bytes)));
  if (parameters.rotate_every_seconds != 0 || parameters.rotate_above_bytes != 0) {
    v1::SetRotationRequest rotation;
    rotation.set_path(path);
    rotation.set_every_seconds(parameters.rotate_every_seconds);
    rotation.set_above_bytes(parameters.rotate_above_bytes);
    rotation.mutable_match()->Assign(parameters.rotate_match.begin(),
                                     parameters.rotate_match.end());
    rotation.set_confirmed(true);  // the volume's writers are this driver's mounts
    APPENDFS_RETURN_IF_ERROR(admin.Call(rotation).status());
  }
  if (parameters.archive.has_value()) {
    v1::SetArchiveRuleRequest archive;
    archive.set_exempt(!*parameters.archive);
    archive.set_path(path);
    archive.set_cold_after_seconds(parameters.cold_after_seconds);
    APPENDFS_RETURN_IF_ERROR(admin.Call(archive).status());
  }
  // The controller cannot undo retention, so it follows the rules that the cluster may refuse.
  if (parameters.retain_seconds != 0 || parameters.seal_after_seconds != 0) {
    v1::SetRetentionRequest retention;
    retention.set_path(path);
    retention.set_keep_seconds(parameters.retain_seconds);
    retention.set_seal_after_seconds(parameters.seal_after_seconds);
    APPENDFS_RETURN_IF_ERROR(admin.Call(retention).status());
  }
  v1::SetQuotaRequest quota;
  quota.set_path(path);
  quota.set_max_bytes(capacity_bytes);
  quota.set_max_files(parameters.max_files);
  return admin.Call(quota).status();
}

// Raises the quota, and with it an expiry limit that is a percentage of the quota.
absl::Status RaiseCapacity(const cli::MasterAdminClient& admin, const std::string& path,
                           const VolumeParameters& parameters, uint64_t old_bytes,
                           uint64_t new_bytes) {
  APPENDFS_RETURN_IF_ERROR(RaiseExpiryLimit(admin, path, parameters.ExpireAboveBytes(old_bytes),
                                            parameters.ExpireAboveBytes(new_bytes)));
  v1::SetQuotaRequest quota;
  quota.set_path(path);
  quota.set_max_bytes(new_bytes);
  return admin.Call(quota).status();
}

// Visits all entries below `root`, each directory after its contents. It does not recurse, because
// pods control the depth of the tree.
absl::Status WalkTree(Client& client, InodeId root, std::string path, EntryVisitor visit) {
  constexpr uint32_t kPageEntries = 256;
  struct Level {
    InodeId inode;
    DirectoryPage page;
    size_t next = 0;
  };
  std::vector<Level> stack = {{.inode = root}};
  while (true) {
    Level& level = stack.back();
    if (level.next < level.page.entries.size()) {
      const DirectoryEntry& entry = level.page.entries[level.next];
      path += "/" + entry.name;
      if (entry.type == v1::DIRECTORY) {
        stack.push_back({.inode = entry.inode});
        continue;
      }
    } else if (!level.page.end) {
      const std::string after = level.page.entries.empty() ? "" : level.page.entries.back().name;
      APPENDFS_ASSIGN_OR_RETURN(level.page, client.ReadDirectory(level.inode, after, kPageEntries,
                                                                 /*with_status=*/false));
      level.next = 0;
      continue;
    } else {
      stack.pop_back();
      if (stack.empty()) return absl::OkStatus();
    }
    // An expiry rule may have removed the entry in the meantime.
    Level& parent = stack.back();
    APPENDFS_RETURN_IF_ERROR(
        IgnoreMissing(visit(parent.inode, parent.page.entries[parent.next++], path)));
    path.resize(path.rfind('/'));
  }
}

absl::Status CheckNotRetained(const cli::MasterAdminClient& admin, const std::string& path) {
  v1::GetRetentionRequest request;
  request.set_path(path);
  APPENDFS_ASSIGN_OR_RETURN(const v1::GetRetentionResponse retention, admin.Call(request));
  if (retention.file().left_seconds() == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      StrCat(EscapeControls(path), " is retained for another ",
             DurationToString(retention.file().left_seconds() * 1000),
             ": the volume can be deleted when none of its files is retained"));
}

// Removes everything below `directory`, which is at `path`, without following symbolic links. If
// retention protects any file there, removes nothing and returns FAILED_PRECONDITION.
absl::Status RemoveContents(Client& client, const cli::MasterAdminClient& admin, InodeId directory,
                            const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const auto rules, admin.Call(v1::GetRetentionRequest()));
  const auto applies = [&](const v1::RetentionInfo& rule) {
    return rule.keep_seconds() != 0 &&
           (IsAtOrBelow(path, rule.path()) || IsAtOrBelow(rule.path(), path));
  };
  const auto check = [&](InodeId, const DirectoryEntry& entry, const std::string& file) {
    return entry.type == v1::REGULAR ? CheckNotRetained(admin, file) : absl::OkStatus();
  };
  if (std::any_of(rules.directories().begin(), rules.directories().end(), applies))
    APPENDFS_RETURN_IF_ERROR(WalkTree(client, directory, path, check));

  const auto remove = [&](InodeId parent, const DirectoryEntry& entry, const std::string&) {
    return entry.type == v1::DIRECTORY ? client.RemoveDirectory(parent, entry.name)
                                       : client.Unlink(parent, entry.name);
  };
  return WalkTree(client, directory, path, remove);
}

// Unlike the command line's path resolution, this ignores the modes of directories: they are meant
// for pods, and the controller's own user has no meaning in the cluster.
absl::StatusOr<FileStatus> FindDirectory(Client& client, const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(FileStatus directory, client.Stat(client.root()));
  for (const auto name : absl::StrSplit(path, '/', absl::SkipEmpty())) {
    absl::StatusOr<FileStatus> found = client.Lookup(directory.inode, FromAbsl(name));
    APPENDFS_RETURN_IF_ERROR(IgnoreMissing(found.status()));
    // Guests and rules are matched by path, so a second path to a directory would bypass checks.
    if (found.ok() && found->type == v1::SYMLINK)
      return absl::FailedPreconditionError(StrCat(path, " leads through the symbolic link '", name,
                                                  "': use the path of its target"));
    if (!found.ok() || found->type != v1::DIRECTORY)
      return absl::NotFoundError(StrCat("the directory ", path, " does not exist"));
    directory = *std::move(found);
  }
  return directory;
}

std::string RecordDirectory(const std::string& id) {
  return cli::Join(cli::Split(id).parent, ".csi");
}

uint64_t ChooseCapacity(SizeRange size) {
  if (size.min_bytes != 0) return size.min_bytes;
  return size.max_bytes != 0 ? size.max_bytes : kDefaultCapacityBytes;
}

absl::Status NoRecordError(const std::string& id, std::string_view remedy) {
  return absl::FailedPreconditionError(StrCat(id, " was not created by this driver: ", remedy));
}

}  // namespace

absl::StatusOr<uint64_t> VolumeStore::Create(const std::string& id, const ParameterMap& parameters,
                                             SizeRange size) {
  APPENDFS_ASSIGN_OR_RETURN(const VolumeParameters parsed, ParseParameters(parameters));
  APPENDFS_RETURN_IF_ERROR(EnsureRecord(id, parameters));
  const cli::SplitPath entry = cli::Split(id);
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus parent, FindDirectory(client_, entry.parent));
  const NodeSpec directory{.type = v1::DIRECTORY,
                           .mode = 0750,
                           .uid = parsed.owner ? parsed.owner->uid() : kDefaultOwner,
                           .gid = parsed.owner ? parsed.owner->gid() : kDefaultOwner};
  const absl::Status made = client_.MakeNode(parent.inode, entry.name, directory).status();
  if (!HasReason(made, v1::ENTRY_EXISTS)) APPENDFS_RETURN_IF_ERROR(made);

  APPENDFS_ASSIGN_OR_RETURN(const uint64_t existing, GetCapacity(admin_, id));
  if (existing != 0) {
    if (existing >= size.min_bytes && (size.max_bytes == 0 || existing <= size.max_bytes))
      return existing;
    return absl::AlreadyExistsError(
        StrCat(id, " exists with a size of ", BytesToString(existing), ": use another name"));
  }
  const uint64_t capacity = ChooseCapacity(size);
  absl::Status applied = ApplyRules(admin_, id, parsed, capacity);
  if (applied.ok()) return capacity;
  // Kubernetes never deletes a volume that it could not create.
  if (!IsTransient(applied)) RemoveEmptyVolume(id).IgnoreError();
  return applied;
}

absl::StatusOr<uint64_t> VolumeStore::Expand(const std::string& id, SizeRange size) {
  constexpr std::string_view kRemedy = "change its size with 'appendfs quota set'";
  if (DirectoryOfVolume(id) != id) return NoRecordError(id, kRemedy);
  APPENDFS_RETURN_IF_ERROR(Find(id).status());
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<ParameterMap> record, ReadRecord(id));
  if (!record) return NoRecordError(id, kRemedy);
  APPENDFS_ASSIGN_OR_RETURN(const VolumeParameters parsed, ParseParameters(*record));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t existing, GetCapacity(admin_, id));
  if (size.max_bytes != 0 && existing > size.max_bytes)
    return absl::OutOfRangeError(
        StrCat(id, " has a size of ", BytesToString(existing), ", and volumes cannot shrink"));
  const uint64_t capacity = ChooseCapacity(size);
  if (capacity <= existing) return existing;
  APPENDFS_RETURN_IF_ERROR(RaiseCapacity(admin_, id, parsed, existing, capacity));
  return capacity;
}

absl::Status VolumeStore::Delete(const std::string& id) {
  if (!IsNormalPath(id)) return absl::OkStatus();  // the driver creates no such volume
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<ParameterMap> record, ReadRecord(id));
  const absl::StatusOr<FileStatus> directory = Find(id);
  if (absl::IsNotFound(directory.status()))
    return record ? RemoveEmptyVolume(id) : absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(directory.status());
  if (!record) return NoRecordError(id, "use the reclaim policy Retain, or 'appendfs rm -r'");
  // The master refuses to remove a guest's directory, but by then its files would be gone.
  APPENDFS_RETURN_IF_ERROR(CheckDetached(admin_, id));
  // A volume has its quota before any pod can write to it. Without one, the directory is either
  // unfinished and empty, or another one that has taken the volume's name.
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t capacity, GetCapacity(admin_, id));
  absl::Status status =
      capacity == 0 ? absl::OkStatus() : RemoveContents(client_, admin_, directory->inode, id);
  if (status.ok()) status = RemoveEmptyVolume(id);
  if (capacity == 0 && HasReason(status, v1::DIRECTORY_NOT_EMPTY))
    return absl::FailedPreconditionError(
        StrCat(id,
               " has no quota, so it may not be the directory that this driver created: move "
               "it away, or remove it with 'appendfs rm -r'"));
  if (HasReason(status, v1::NOT_PERMITTED)) return absl::FailedPreconditionError(status.message());
  return status;
}

absl::StatusOr<FileStatus> VolumeStore::Find(const std::string& id) {
  if (IsNormalPath(id)) return FindDirectory(client_, id);
  return absl::NotFoundError(StrCat(
      "volume '", id, "' does not exist: its id must be the absolute path of a directory below /"));
}

absl::StatusOr<v1::Export> VolumeStore::DefaultAccess(const std::string& id) {
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus directory, Find(id));
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<ParameterMap> record, ReadRecord(id));
  v1::Export access;
  access.set_rights(v1::RIGHTS_WRITE);
  access.mutable_owner()->set_uid(directory.uid);
  access.mutable_owner()->set_gid(directory.gid);
  if (!record) return access;
  if (record->contains("owner") && record->at("owner") == "none") access.clear_owner();
  if (!record->contains("rights")) return access;
  return ApplyAttributes(access, {{"rights", record->at("rights")}});
}

absl::StatusOr<InodeId> VolumeStore::MakeDirectories(const std::string& path) {
  InodeId parent = client_.root();
  for (const auto part : absl::StrSplit(path, '/', absl::SkipEmpty())) {
    const absl::Status made =
        client_.MakeNode(parent, FromAbsl(part), {.type = v1::DIRECTORY, .mode = 0755}).status();
    if (!HasReason(made, v1::ENTRY_EXISTS)) APPENDFS_RETURN_IF_ERROR(made);
    APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, client_.Lookup(parent, FromAbsl(part)));
    if (status.type != v1::DIRECTORY)
      return absl::FailedPreconditionError(
          StrCat("cannot create ", path, ": '", part, "' is not a directory; change --directory"));
    parent = status.inode;
  }
  return parent;
}

absl::StatusOr<std::optional<ParameterMap>> VolumeStore::ReadRecord(const std::string& id) {
  const std::string path = cli::Join(RecordDirectory(id), cli::Split(id).name);
  const absl::StatusOr<FileStatus> link = client_.Resolve(path);
  if (HasReason(link.status(), v1::NO_ENTRY)) return std::nullopt;
  APPENDFS_RETURN_IF_ERROR(link.status());
  APPENDFS_ASSIGN_OR_RETURN(const std::string text, client_.ReadLink(link->inode));
  if (!text.starts_with(kRecordPrefix))
    return absl::FailedPreconditionError(
        StrCat(path, " has an unknown format: upgrade the driver"));
  ParameterMap parameters;
  for (const auto item :
       absl::StrSplit(text.substr(kRecordPrefix.size()), ';', absl::SkipEmpty())) {
    const std::pair<std::string, std::string> pair = absl::StrSplit(item, '=');
    parameters.insert(pair);
  }
  return std::optional(std::move(parameters));
}

absl::Status VolumeStore::EnsureRecord(const std::string& id, const ParameterMap& parameters) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<ParameterMap> record, ReadRecord(id));
  // The record includes the defaults, so that a volume keeps them in later releases.
  ParameterMap complete = parameters;
  complete.insert({{"rights", "append"}, {"owner", "none"}});
  if (record == complete || record == parameters) return absl::OkStatus();
  if (record)
    return absl::AlreadyExistsError(StrCat(id, " exists with other parameters: use another name"));
  const absl::Status found = client_.Resolve(id).status();
  if (found.ok())
    return absl::AlreadyExistsError(StrCat(id, " exists and is not a volume: use another name"));
  APPENDFS_RETURN_IF_ERROR(IgnoreMissing(found));
  APPENDFS_ASSIGN_OR_RETURN(const InodeId records, MakeDirectories(RecordDirectory(id)));
  const NodeSpec link{.type = v1::SYMLINK,
                      .mode = 0777,
                      .symlink_target = StrCat(
                          kRecordPrefix, absl::StrJoin(complete, ";", absl::PairFormatter("=")))};
  return client_.MakeNode(records, cli::Split(id).name, link).status();
}

absl::Status VolumeStore::RemoveEmptyVolume(const std::string& id) {
  const cli::SplitPath entry = cli::Split(id);
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus parent, FindDirectory(client_, entry.parent));
  APPENDFS_RETURN_IF_ERROR(IgnoreMissing(client_.RemoveDirectory(parent.inode, entry.name)));
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus records, client_.Resolve(RecordDirectory(id)));
  return IgnoreMissing(client_.Unlink(records.inode, entry.name));
}

}  // namespace appendfs::csi
