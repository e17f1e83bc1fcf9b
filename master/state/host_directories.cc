#include "master/state/host_directories.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "master/state/directory_policy.h"
#include "master/state/paths.h"
#include "master/state/reads.h"
#include "master/state/rotation_rules.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// Bounds one step of an expiry scan. A tree with more empty directories stays.
constexpr uint32_t kMaxEmptyDirectories = 10'000;
// Keeps one host from filling the masters' disks with empty files, which no size limit counts.
constexpr uint64_t kDefaultHostFiles = 1'000'000;

bool IsOfRetiredHost(const v1::QuotaRecord& policy) {
  return policy.host_directory() && !policy.exported();
}

}  // namespace

absl::StatusOr<InodeId> ParentOfHostDirectory(const KeyValueReader& tables, InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(tables, directory));
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, record));
  return policy.host_directory() ? InodeId(record.attributes().parent()) : InodeId();
}

absl::StatusOr<bool> BelongsToRetiredHost(const KeyValueReader& tables, InodeId directory) {
  // Follows the parents, because the quota records lag behind when a directory is moved out.
  while (directory != kRootInode) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(tables, directory));
    APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, record));
    if (policy.host_directory() || policy.exported()) return IsOfRetiredHost(policy);
    directory = InodeId(record.attributes().parent());
  }
  return false;
}

absl::StatusOr<InodeId> HostDirectoryOfLog(const KeyValueReader& tables, InodeId log) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId current, CurrentFileOf(tables, log));
  const absl::StatusOr<std::vector<v1::QuotaRecord>> policies = PoliciesFor(tables, current);
  if (HasReason(policies.status(), v1::NO_ENTRY)) return InodeId();
  APPENDFS_RETURN_IF_ERROR(policies.status());
  for (const v1::QuotaRecord& policy : *policies)
    if (policy.host_directory() && policy.exported()) return InodeId(policy.directory());
  return InodeId();
}

absl::StatusOr<bool> IsNameWithheld(const KeyValueReader& tables, const v1::InvitationRecord& token,
                                    const std::string& name) {
  if (!token.per_host() || token.name() == name) return false;
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::DentryRecord> entry,
                            FindDentry(tables, InodeId(token.export_().directory()), name));
  if (!entry || entry->type() != v1::DIRECTORY) return false;
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory,
                            GetDirectory(tables, InodeId(entry->inode())));
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, directory));
  return IsOfRetiredHost(policy) && (token.retire_after_ms() == 0 || !policy.host_has_left());
}

v1::MetaOp DefaultHostQuota(const v1::QuotaRecord& policy) {
  v1::MetaOp op;
  op.mutable_set_quota()->set_inode(policy.directory());
  op.mutable_set_quota()->set_max_bytes(0);
  // A host that has many files already must be able to continue.
  op.mutable_set_quota()->set_max_files(std::max(kDefaultHostFiles, 2 * policy.used_files()));
  return op;
}

absl::StatusOr<EmptiedHostDirectory> ListEmptiedHostDirectory(const KeyValueReader& tables,
                                                              const v1::InodeRecord& directory) {
  EmptiedHostDirectory none;
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, directory));
  if (!IsOfRetiredHost(policy)) return none;
  const InodeId top(directory.attributes().inode());
  std::vector<EmptyDirectory> found = {{InodeId(directory.attributes().parent()), top, ""}};
  for (size_t next = 0; next < found.size(); ++next) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record,
                              GetDirectory(tables, found[next].inode));
    found[next].changed_ns = record.attributes().ctime_ns();
    constexpr uint32_t kPageEntries = 16;  // most directories show a file at once
    v1::ReadDirectoryRequest request;
    request.set_inode(found[next].inode.value());
    request.set_limit(kPageEntries);
    for (bool is_complete = false; !is_complete;) {
      APPENDFS_ASSIGN_OR_RETURN(const auto page, ReadDirectoryPage(tables, request));
      for (const v1::DirectoryEntry& entry : page.entries()) {
        if (entry.type() != v1::DIRECTORY || found.size() == kMaxEmptyDirectories) return none;
        found.push_back({InodeId(request.inode()), InodeId(entry.inode()), entry.name()});
        request.set_after(entry.name());
      }
      is_complete = page.end() || page.entries().empty();
    }
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, PathOfDirectory(tables, top));
  found.front().name = path.substr(path.rfind('/') + 1);
  std::ranges::reverse(found);
  return EmptiedHostDirectory{std::move(found), policy.host_has_left()};
}

}  // namespace appendfs
