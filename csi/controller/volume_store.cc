#include "csi/controller/volume_store.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/support/paths.h"
#include "common/str_cat.h"
#include "common/util/units.h"
#include "csi/base/names.h"
#include "csi/controller/admin_connection.h"
#include "csi/controller/attachments.h"
#include "csi/controller/remove_tree.h"
#include "csi/controller/volume_rules.h"

namespace appendfs::csi {
namespace {

constexpr std::string_view kRecordPrefix = "v1;";
constexpr uint64_t kDefaultCapacityBytes = uint64_t{1} << 30;
constexpr uint32_t kDefaultOwner = 1000;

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
  APPENDFS_ASSIGN_OR_RETURN(const cli::ParentEntry entry, cli::ResolveParent(client_, id));
  const NodeSpec directory{.type = v1::DIRECTORY,
                           .mode = 0750,
                           .uid = parsed.owner ? parsed.owner->uid() : kDefaultOwner,
                           .gid = parsed.owner ? parsed.owner->gid() : kDefaultOwner};
  const absl::Status made = client_.MakeNode(entry.parent, entry.name, directory).status();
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
  APPENDFS_RETURN_IF_ERROR(Find(id).status());
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<ParameterMap> record, ReadRecord(id));
  if (!record) return NoRecordError(id, "change its size with 'appendfs quota set'");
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
  if (!IsNormalPath(id)) return absl::OkStatus();  // no such volume can exist
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<ParameterMap> record, ReadRecord(id));
  const absl::StatusOr<FileStatus> directory = Find(id);
  if (absl::IsNotFound(directory.status()))
    return record ? RemoveEmptyVolume(id) : absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(directory.status());
  if (!record) return NoRecordError(id, "use the reclaim policy Retain, or 'appendfs rm -r'");
  // The master refuses to remove a guest's directory, but by then its files would be gone.
  APPENDFS_RETURN_IF_ERROR(CheckDetached(admin_, id));
  absl::Status status = RemoveContents(client_, admin_, directory->inode, id);
  if (status.ok()) status = RemoveEmptyVolume(id);
  if (HasReason(status, v1::NOT_PERMITTED)) return absl::FailedPreconditionError(status.message());
  return status;
}

absl::StatusOr<FileStatus> VolumeStore::Find(const std::string& id) {
  if (IsNormalPath(id)) {
    const absl::StatusOr<cli::Resolved> found = cli::FollowButLastWithoutSize(client_, id);
    APPENDFS_RETURN_IF_ERROR(IgnoreMissing(found.status()));
    // Guests and rules are matched by path, so a second path to a directory would bypass checks.
    if (found.ok() && found->path != id)
      return absl::FailedPreconditionError(
          StrCat(id, " leads through a symbolic link: use ", found->path));
    if (found.ok() && found->status.type == v1::DIRECTORY) return found->status;
  }
  return absl::NotFoundError(StrCat(
      "volume '", id, "' does not exist: its id must be the absolute path of a directory below /"));
}

absl::StatusOr<v1::Export> VolumeStore::GuestAccess(const std::string& id,
                                                    ParameterMap attributes) {
  for (const auto& [name, value] : attributes)
    if (name != "rights" && name != "owner")
      return absl::InvalidArgumentError(
          StrCat("volume attribute '", name, "' is not supported: use rights or owner"));
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus directory, Find(id));
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<ParameterMap> record, ReadRecord(id));
  if (record && record->contains("rights")) attributes.emplace("rights", record->at("rights"));
  APPENDFS_ASSIGN_OR_RETURN(const VolumeParameters parsed, ParseParameters(attributes));
  v1::Export access;
  access.set_rights(parsed.rights);
  access.mutable_owner()->set_uid(parsed.owner ? parsed.owner->uid() : directory.uid);
  access.mutable_owner()->set_gid(parsed.owner ? parsed.owner->gid() : directory.gid);
  return access;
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
  if (record == parameters) return absl::OkStatus();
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
                          kRecordPrefix, absl::StrJoin(parameters, ";", absl::PairFormatter("=")))};
  return client_.MakeNode(records, cli::Split(id).name, link).status();
}

absl::Status VolumeStore::RemoveEmptyVolume(const std::string& id) {
  APPENDFS_ASSIGN_OR_RETURN(const cli::ParentEntry entry, cli::ResolveParent(client_, id));
  APPENDFS_RETURN_IF_ERROR(IgnoreMissing(client_.RemoveDirectory(entry.parent, entry.name)));
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus records, client_.Resolve(RecordDirectory(id)));
  return IgnoreMissing(client_.Unlink(records.inode, entry.name));
}

}  // namespace appendfs::csi
