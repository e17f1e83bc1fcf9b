#include "master/calls/guest_request_filter.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "common/guest_mode.h"
#include "common/permissions.h"
#include "common/planted.h"
#include "common/quota_attribute.h"
#include "common/str_cat.h"
#include "master/calls/call_visitor.h"
#include "master/calls/read_as.h"
#include "master/state/directory_policy.h"
#include "master/state/reads.h"
#include "master/state/retention.h"
#include "master/state/rotation_rules.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// How far a guest's clock may lag behind the master's when it sets a file's time to "now".
constexpr Duration kGuestClockLag = std::chrono::minutes(5);
// Returns the permissions that a request needs for the inode that it names.
uint32_t WantedBy(const v1::MasterCall& call) {
  if (call.has_lookup() || call.has_list_logs()) return kMaySearch;
  if (call.has_read_directory() || call.has_list_lost_names()) return kMayRead | kMaySearch;
  const bool reads_xattr = call.has_get_xattr() && call.get_xattr().name() != kQuotaAttribute;
  return call.has_open() || call.has_get_plan() || reads_xattr ? kMayRead : 0;
}

}  // namespace

absl::StatusOr<bool> IsInGuestRoot(const Guest& guest, InodeId inode,
                                   const KeyValueReader& tables) {
  const InodeId directory(guest.guest_export.directory());
  if (directory == kRootInode || inode == directory) return true;
  absl::StatusOr<bool> is_under = IsUnder(tables, inode, directory);
  if (HasReason(is_under.status(), v1::NO_ENTRY)) return false;
  return is_under;
}

absl::Status GuestRequestFilter::CheckInode(InodeId inode) const {
  APPENDFS_ASSIGN_OR_RETURN(const bool is_in_root, IsInGuestRoot(guest_, inode, tables_));
  if (is_in_root) return absl::OkStatus();
  // Let a deleted inode pass: it may have been the guest's, and a retried mutation must get its
  // original response. This is safe because inode numbers are never reused.
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t next, GetNumber(tables_, layout::kNextInodeKey));
  if (inode.value() < next && HasReason(GetInodeOrTrashed(tables_, inode).status(), v1::NO_ENTRY))
    return absl::OkStatus();
  return MakeError(v1::NO_ENTRY, StrCat("inode ", inode, ": no such file or directory"));
}

// The first file of a log may be gone, and CheckInode alone would then let any guest pass.
absl::Status GuestRequestFilter::CheckLog(InodeId log) const {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId current, CurrentFileOf(tables_, log));
  if (current == log || PLANTED(kGuestOfExpiredLog)) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const bool is_in_root, IsInGuestRoot(guest_, current, tables_));
  if (is_in_root) return CheckModes(guest_.guest_export, tables_, current, /*wanted=*/0);
  return MakeError(v1::NO_ENTRY, StrCat("inode ", log, ": no such file or directory"));
}

absl::Status GuestRequestFilter::RequireRights(v1::Rights rights, const char* action) const {
  const v1::Rights has = guest_.guest_export.rights();
  if (has >= rights) return absl::OkStatus();
  return MakeError(has < v1::RIGHTS_APPEND ? v1::READ_ONLY : v1::NOT_PERMITTED,
                   StrCat("guest ", guest_.name, " may not ", action, ": it only has the ",
                          has < v1::RIGHTS_APPEND ? "read" : "append", " right"));
}

template <>
absl::Status GuestRequestFilter::LimitRequest(v1::OpenSessionRequest&) const {
  if (FindInode(tables_, InodeId(guest_.guest_export.directory())).value_or(std::nullopt))
    return absl::OkStatus();
  return MakeError(v1::NO_ENTRY, StrCat("the directory of guest ", guest_.name,
                                        " has been removed: ask an operator for a new join token"));
}

// Drops open inodes outside the guest's directory, so that a guest cannot keep other clients'
// deleted files from being purged.
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::KeepAliveRequest& request) const {
  if (guest_.guest_export.rights() < v1::RIGHTS_APPEND) {
    request.clear_path_claim();
    request.clear_dropped();
  }
  const auto is_own_log = [this](uint64_t log) -> absl::StatusOr<bool> {
    APPENDFS_ASSIGN_OR_RETURN(const InodeId current, CurrentFileOf(tables_, InodeId(log)));
    return IsInGuestRoot(guest_, current, tables_);
  };
  std::vector<v1::OpenSuccessor> successors;
  for (const v1::OpenSuccessor& file : request.open_successors()) {
    APPENDFS_ASSIGN_OR_RETURN(const bool is_own, is_own_log(file.log_id()));
    if (is_own && CheckInode(InodeId(file.inode())).ok()) successors.push_back(file);
  }
  request.mutable_open_successors()->Assign(successors.begin(), successors.end());
  std::vector<uint64_t> open;
  for (const uint64_t inode : request.open_inodes()) {
    APPENDFS_ASSIGN_OR_RETURN(const bool is_own, is_own_log(inode));
    if (is_own) open.push_back(inode);
  }
  request.mutable_open_inodes()->Assign(open.begin(), open.end());
  return absl::OkStatus();
}

template <>
absl::Status GuestRequestFilter::LimitRequest(v1::LookupRequest& request) const {
  // A lookup opens a file only for appending, so a read-only guest's lookup must not open it.
  if (guest_.guest_export.rights() < v1::RIGHTS_APPEND) request.set_open(false);
  return absl::OkStatus();
}

// Old logs are removed by their age, so backdating a log is a way to remove it. The master does not
// know the length or the time of the last append of an open file, so it compares with its clock and
// makes no exception for files that look empty. `appendfs put` may date the copy that it is making.
absl::Status GuestRequestFilter::CheckTimes(const v1::SetAttributesRequest& request) const {
  const auto is_past = [this](uint64_t time_ns) {
    const uint64_t now_ns = clock_.WallNanos();
    return time_ns < now_ns && now_ns - time_ns > static_cast<uint64_t>(kGuestClockLag.count());
  };
  const bool backdates = (request.has_mtime_ns() && is_past(request.mtime_ns())) ||
                         (request.has_atime_ns() && is_past(request.atime_ns()));
  if (!backdates) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::InodeRecord> record,
                            FindInode(tables_, InodeId(request.inode())));
  if (!record || record->attributes().type() != v1::REGULAR || record->unnamed() ||
      IsPartialUpload(*record, record->unfinished_name()))
    return absl::OkStatus();
  return RequireRights(v1::RIGHTS_WRITE, "set the time of a file to the past");
}

template <>
absl::Status GuestRequestFilter::LimitRequest(v1::SetAttributesRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(RequireRights(v1::RIGHTS_APPEND, "change attributes"));
  APPENDFS_RETURN_IF_ERROR(CheckTimes(request));
  if (!guest_.guest_export.has_owner()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::InodeRecord> record,
                            FindInode(tables_, InodeId(request.inode())));
  if (!record) return absl::OkStatus();  // the mutation itself will report NO_ENTRY
  const v1::Attributes& now = record->attributes();
  // A chown succeeds and changes nothing, because programs stop logging if it fails. A mode that
  // comes with it was meant for the other group.
  if (request.has_mode() && request.has_gid() && request.gid() != now.gid())
    request.set_mode(ModeForAnotherGroup(request.mode()));
  request.clear_uid();
  request.clear_gid();
  if (!request.has_mode()) return absl::OkStatus();
  if (now.uid() != guest_.guest_export.owner().uid())
    return MakeError(v1::NOT_PERMITTED, StrCat("inode ", request.inode(), " belongs to user ",
                                               now.uid(), ", and guest ", guest_.name, " is user ",
                                               guest_.guest_export.owner().uid()));
  request.set_mode(ModeFromGuest(request.mode(), now.mode(), now.type() == v1::DIRECTORY));
  return absl::OkStatus();
}

template <>
absl::Status GuestRequestFilter::LimitRequest(v1::MakeNodeRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(RequireRights(v1::RIGHTS_APPEND, "create files"));
  if (!guest_.guest_export.has_owner()) return absl::OkStatus();
  if (MayLeaveMount(request.symlink_target()))
    return MakeError(
        v1::NOT_PERMITTED,
        StrCat("guest ", guest_.name, " may not create a symlink that is absolute, has ",
               "'..' or leads to '.', because all its users share one owner"));
  request.set_uid(guest_.guest_export.owner().uid());
  request.set_gid(guest_.guest_export.owner().gid());
  return absl::OkStatus();
}

template <>
absl::Status GuestRequestFilter::LimitRequest(v1::LinkRequest&) const {
  return RequireRights(v1::RIGHTS_APPEND, "create links");
}

template <>
absl::Status GuestRequestFilter::LimitRequest(v1::UnlinkRequest&) const {
  return RequireRights(v1::RIGHTS_WRITE, "remove files");
}

// A guest without the write right may only rename to an unused name. Setting `no_replace` enforces
// that atomically, even if the name is created concurrently.
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::RenameRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(RequireRights(v1::RIGHTS_APPEND, "rename"));
  if (request.exchange()) return RequireRights(v1::RIGHTS_WRITE, "exchange names");
  if (guest_.guest_export.rights() < v1::RIGHTS_WRITE) request.set_no_replace(true);
  return absl::OkStatus();
}

template <>
absl::Status GuestRequestFilter::LimitRequest(v1::SetXattrRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(RequireRights(v1::RIGHTS_APPEND, "set attributes"));
  if (request.replace()) return RequireRights(v1::RIGHTS_WRITE, "replace attributes");
  if (guest_.guest_export.rights() < v1::RIGHTS_WRITE) request.set_create(true);
  return absl::OkStatus();
}

template <>
absl::Status GuestRequestFilter::LimitRequest(v1::RemoveXattrRequest&) const {
  return RequireRights(v1::RIGHTS_WRITE, "remove attributes");
}

template <>
absl::Status GuestRequestFilter::LimitRequest(v1::OpenTailRequest& request) const {
  APPENDFS_RETURN_IF_ERROR(RequireRights(v1::RIGHTS_APPEND, "append"));
  APPENDFS_RETURN_IF_ERROR(CheckLog(InodeId(request.inode())));
  if (request.failed_handle() == 0) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::ChunkRecord> failed,
                            GetChunk(tables_, ChunkHandle(request.failed_handle())));
  APPENDFS_ASSIGN_OR_RETURN(const InodeId current,
                            CurrentFileOf(tables_, InodeId(request.inode())));
  if (failed && InodeId(failed->chunk().inode()) == current) return absl::OkStatus();
  // A guest must not trigger the recovery of another file's chunk, or learn anything about it.
  request.clear_failed_handle();
  request.clear_failed_epoch();
  request.clear_failed_reason();
  return absl::OkStatus();
}

template <>
absl::Status GuestRequestFilter::LimitRequest(v1::ReportReplicaRequest& request) const {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::ChunkRecord> chunk,
                            GetChunk(tables_, ChunkHandle(request.handle())));
  if (chunk) {
    APPENDFS_ASSIGN_OR_RETURN(const bool is_in_root,
                              IsInGuestRoot(guest_, InodeId(chunk->chunk().inode()), tables_));
    if (is_in_root) return absl::OkStatus();
  }
  return MakeError(v1::UNKNOWN_CHUNK, StrCat("there is no chunk ", request.handle()));
}

// Files are only found in the directory, which has been checked.
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::ListLogsRequest&) const {
  return absl::OkStatus();
}

// Lost names outlive their directory, and CheckInode lets any removed directory pass.
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::ListLostNamesRequest& request) const {
  APPENDFS_ASSIGN_OR_RETURN(const bool is_in_root,
                            IsInGuestRoot(guest_, InodeId(request.inode()), tables_));
  if (is_in_root) return absl::OkStatus();
  return MakeError(v1::NO_ENTRY, StrCat("inode ", request.inode(), ": no such file or directory"));
}

// An inode that the guest may not read becomes 0, so that the others keep their places.
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::PlanSearchRequest& request) const {
  for (const auto& [inodes, wanted] :
       {std::pair(request.mutable_directories(), kMayRead | kMaySearch),
        std::pair(request.mutable_files(), kMayRead)}) {
    inodes->Truncate(std::min<int>(inodes->size(), kMaxPage));  // no response covers more
    for (uint64_t& inode : *inodes)
      if (!IsInGuestRoot(guest_, InodeId(inode), tables_).value_or(false) ||
          !CheckModes(guest_.guest_export, tables_, InodeId(inode), wanted).ok())
        inode = 0;
  }
  if (request.has_summarize() && guest_.guest_export.has_read_as()) {
    request.mutable_summarize()->set_uid(guest_.guest_export.read_as().uid());
    request.mutable_summarize()->set_gid(guest_.guest_export.read_as().gid());
    request.mutable_summarize()->clear_groups();
  }
  return absl::OkStatus();
}

// These requests only need the read right, which every guest has.
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::CloseSessionRequest&) const {
  return absl::OkStatus();
}
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::ReportLinkRequest&) const {
  return absl::OkStatus();
}
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::GetAttributesRequest& request) const {
  if (guest_.guest_export.rights() < v1::RIGHTS_APPEND) request.clear_late();
  return request.of_log() ? CheckLog(InodeId(request.inode())) : absl::OkStatus();
}
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::ReadLinkRequest&) const {
  return absl::OkStatus();
}
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::ReadDirectoryRequest&) const {
  return absl::OkStatus();
}
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::StatFsRequest&) const {
  return absl::OkStatus();
}
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::GetXattrRequest&) const {
  return absl::OkStatus();
}
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::ListXattrsRequest&) const {
  return absl::OkStatus();
}
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::OpenRequest& request) const {
  request.clear_ahead();  // a guest's rights and grants are for one file in each request
  return absl::OkStatus();
}
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::ReleaseRequest&) const {
  return absl::OkStatus();
}
template <>
absl::Status GuestRequestFilter::LimitRequest(v1::GetPlanRequest&) const {
  return absl::OkStatus();
}

// Must follow all specializations of LimitRequest, because it uses them.
absl::Status GuestRequestFilter::Limit(v1::MasterCall& call) const {
  return WithRequest(
      call,
      [this, wanted = WantedBy(call),
       is_about_logs =
           call.has_list_logs() || call.has_list_lost_names()](auto& request) -> absl::Status {
        for (const InodeId inode : InodesIn(request)) {
          APPENDFS_RETURN_IF_ERROR(CheckInode(inode));
          absl::Status allowed = CheckModes(guest_.guest_export, tables_, inode, wanted);
          // Followers ask these of directories that they have known, and expect them to vanish.
          if (is_about_logs && HasReason(allowed, v1::ACCESS_DENIED))
            return MakeError(v1::NO_ENTRY, FromAbsl(allowed.message()));
          APPENDFS_RETURN_IF_ERROR(allowed);
        }
        return LimitRequest(request);
      },
      MakeError(v1::INVALID, "this master does not support the request"));
}

absl::Status GuestRequestFilter::CheckLock(const v1::FileLockSpec& lock, bool is_taken) const {
  APPENDFS_RETURN_IF_ERROR(CheckInode(InodeId(lock.inode())));
  APPENDFS_RETURN_IF_ERROR(CheckLog(InodeId(lock.inode())));
  if (is_taken)
    APPENDFS_RETURN_IF_ERROR(
        CheckModes(guest_.guest_export, tables_, InodeId(lock.inode()), kMayRead));
  // An exclusive lock can block other clients' appends, so it needs the append right.
  if (!is_taken || !lock.exclusive()) return absl::OkStatus();
  return RequireRights(v1::RIGHTS_APPEND, "lock files exclusively");
}

}  // namespace appendfs
