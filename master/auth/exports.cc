#include "master/auth/exports.h"

#include <glog/logging.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "common/ids.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "master/auth/identity_lists.h"
#include "master/state/directory_policy.h"
#include "master/state/export_table.h"
#include "master/state/host_directories.h"
#include "master/state/identity_table.h"
#include "master/state/reads.h"
#include "master/state/tree_walk.h"
#include "master/tables/kv.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// How long to wait for a guest's subtree to be counted. The operator's command times out after 30
// s.
constexpr Duration kCountingTimeout = std::chrono::seconds(20);
constexpr Duration kCountingPollInterval = std::chrono::milliseconds(50);
constexpr Duration kReleaseUnusedAfter = std::chrono::minutes(10);
constexpr uint32_t kWriteAndSearch = 03;
// Scanning this many directory entries takes about half a second.
constexpr int kMaxEntries = 100'000;
constexpr int kMaxListed = 5;

struct LinkedFile {
  std::string name;      // one of its paths below the directory
  uint32_t missing = 0;  // hard links not found below the directory
};

// Returns a warning that lists the files below `directory` that also have a hard link outside it,
// or an empty string if there are none. A guest that gets the directory can read those files, and
// other hosts see what the guest appends. Existing links stay when the directory is given to a
// guest; only new ones are refused. `path` is the directory's path. Checks the first 100,000
// entries; if there are more, the warning reports its count as a lower bound.
std::string DescribeCrossingLinks(const KeyValueReader& tables, InodeId directory,
                                  const std::string& path) {
  if (directory == kRootInode) return "";
  std::map<InodeId, LinkedFile> linked;
  int names = 0;
  const absl::Status walked = WalkTree(tables, directory, {}, [&](const TreeEntry& entry) {
    if (++names > kMaxEntries) return false;
    if (entry.type == v1::DIRECTORY) return true;
    const auto [file, is_new] = linked.try_emplace(entry.inode);
    if (is_new) {
      const absl::StatusOr<v1::Entry> found = GetEntry(tables, entry.inode);
      const uint32_t links = found.ok() ? found->attributes().nlink() : 1;
      if (links <= 1) {
        linked.erase(file);
        return true;
      }
      file->second = {absl::StrJoin(entry.names, "/"), links};
    }
    --file->second.missing;
    return true;
  });
  if (!walked.ok()) return "";
  std::string listed;
  uint64_t count = 0;
  for (const auto& [inode, file] : linked)
    if (file.missing > 0 && ++count <= kMaxListed)
      listed += StrCat(count == 1 ? "" : ", ", path, path.ends_with('/') ? "" : "/", file.name);
  if (count == 0) return "";
  return StrCat(Counted(count, "file", "files"), names > kMaxEntries ? " or more" : "",
                " with a hard link outside this directory can be appended to from both sides: ",
                listed, count > kMaxListed ? ", ..." : "");
}

// Returns a warning if the guest's owner cannot create files in the directory. Otherwise the
// operator would only find out later, when the guest's own kernel denies the writes.
std::string DescribeMissingPermissions(const v1::Attributes& directory,
                                       const v1::InviteRequest& request) {
  const v1::Export& guest_export = request.export_();
  if (request.per_host() || !guest_export.has_owner() ||
      guest_export.rights() < v1::RIGHTS_APPEND || guest_export.owner().uid() == 0)
    return "";
  const uint32_t shift = directory.uid() == guest_export.owner().uid()   ? 6
                         : directory.gid() == guest_export.owner().gid() ? 3
                                                                         : 0;
  if (((directory.mode() >> shift) & kWriteAndSearch) == kWriteAndSearch) return "";
  const std::string owner = StrCat(guest_export.owner().uid(), ":", guest_export.owner().gid());
  return StrCat(request.path(), " belongs to ", directory.uid(), ":", directory.gid(), ", and ",
                owner, " cannot create files there: change its owner with 'chown ", owner,
                "' on a mount");
}

std::string WarningOf(const KeyValueReader& tables, InodeId directory,
                      const v1::InodeRecord& record, const v1::InviteRequest& request) {
  const std::string owner = DescribeMissingPermissions(record.attributes(), request),
                    links = DescribeCrossingLinks(tables, directory, request.path());
  return StrCat(owner, owner.empty() || links.empty() ? "" : "; ", links);
}

}  // namespace

absl::Status Exports::Check(const v1::InviteRequest& request) {
  if (!request.path().starts_with('/'))
    return MakeError(v1::INVALID, StrCat("'", request.path(),
                                         "': a guest's directory must be an absolute path"));
  if (request.export_().rights() == v1::RIGHTS_UNSPECIFIED ||
      !v1::Rights_IsValid(request.export_().rights()))
    return MakeError(v1::INVALID, "a guest's rights must be read, append or write");
  return CheckReadAs(request.export_());
}

absl::StatusOr<std::vector<InodeId>> Exports::Ancestors(InodeId directory) const {
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  std::vector<InodeId> ancestors;
  while (directory != kRootInode) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(*tables, directory));
    directory = InodeId(record.attributes().parent());
    ancestors.push_back(directory);
  }
  return ancestors;
}

void Exports::Prepare(const v1::InviteRequest& request, Then then) {
  if (!log_.refuses_open())
    return std::move(then)(
        MakeError(v1::NOT_SUPPORTED,
                  "this cluster is open (no authentication), so it cannot restrict clients: run "
                  "'appendfs admin close' before inviting guests"));
  prepared_at_ = context_.clock.Monotonic();
  may_have_unused_ = true;
  const bool existed = ResolvePath(*log_.Snapshot(), request.path()).ok();
  v1::MetaOp op;
  op.mutable_export_directory()->set_path(request.path());
  if (request.export_().has_owner() && !request.per_host())
    *op.mutable_export_directory()->mutable_owner() = request.export_().owner();
  log_.Propose(std::move(op), [this, existed, request, then = std::move(then)](
                                  const absl::StatusOr<v1::MetaResult>& result) mutable {
    if (!result.ok()) return std::move(then)(result.status());
    const InodeId directory(result->id());
    if (!existed) return Announce(request, directory, std::move(then));
    AwaitCounted(context_.clock.Monotonic() + kCountingTimeout, request, directory,
                 std::move(then));
  });
}

void Exports::Publish(const v1::Export& guest_export, Then then) {
  const InodeId directory(guest_export.directory());
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  const absl::StatusOr<InodeId> parent =
      directory ? ParentOfHostDirectory(*tables, directory) : InodeId();
  if (!parent.ok()) return std::move(then)(parent.status());
  if (!*parent) return std::move(then)(Ready{directory, ""});
  const absl::StatusOr<std::vector<v1::QuotaRecord>> policies = PoliciesFor(*tables, directory);
  if (!policies.ok()) return std::move(then)(policies.status());
  EnsureHostQuota(policies->front());
  v1::InviteRequest request;
  request.set_path(PathOf(*tables, guest_export));
  Announce(request, directory, std::move(then));
}

void Exports::Announce(const v1::InviteRequest& request, InodeId directory, Then then) {
  const Duration until = context_.clock.Monotonic() + kCountingTimeout;
  const absl::StatusOr<std::vector<InodeId>> ancestors = Ancestors(directory);
  if (!ancestors.ok()) return std::move(then)(ancestors.status());
  context_.on_names_changed(
      *ancestors, [this, until, request, directory, then = std::move(then)]() mutable {
        work_.Post([this, until, request, directory, then = std::move(then)]() mutable {
          AwaitCounted(until, request, directory, std::move(then));
        });
      });
}

void Exports::AwaitCounted(Duration until, const v1::InviteRequest& request, InodeId directory,
                           Then then) {
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  const absl::StatusOr<v1::InodeRecord> record = GetDirectory(*tables, directory);
  if (!record.ok()) return std::move(then)(record.status());
  const absl::StatusOr<bool> is_counting = directory == kRootInode ? false : IsCountingAny(*tables);
  if (!is_counting.ok()) return std::move(then)(is_counting.status());
  if (!*is_counting)
    return std::move(then)(Ready{directory, WarningOf(*tables, directory, *record, request)});
  if (context_.clock.Monotonic() >= until)
    return std::move(then)(MakeError(
        v1::NOT_READY,
        StrCat("the files below ", request.path(),
               " are still being assigned to the guest's directory: invite again in a minute")));
  work_.PostAfter(kCountingPollInterval,
                  [this, until, request, directory, then = std::move(then)]() mutable {
                    AwaitCounted(until, request, directory, std::move(then));
                  });
}

void Exports::EnsureHostQuota(const v1::QuotaRecord& policy) {
  if (!policy.host_directory() || !policy.only_rules()) return;
  log_.Propose(DefaultHostQuota(policy), [](const absl::StatusOr<v1::MetaResult>& set) {
    LOG_IF(WARNING, !set.ok()) << "cannot set a host's default quota: " << set.status().message();
  });
}

void Exports::Tick() {
  if (!has_checked_quotas_)
    has_checked_quotas_ =
        ForEachPolicy(*log_.Snapshot(), [this](uint64_t, const v1::QuotaRecord& policy) {
          EnsureHostQuota(policy);
        }).ok();
  if (!may_have_unused_ || context_.clock.Monotonic() - prepared_at_ < kReleaseUnusedAfter) return;
  may_have_unused_ = false;
  v1::MetaOp op;
  op.mutable_release_exports();
  log_.Propose(std::move(op), [](const absl::StatusOr<v1::MetaResult>& released) {
    LOG_IF(WARNING, !released.ok()) << "cannot release exported directories that have no guest: "
                                    << released.status().message();
  });
}

void Exports::Change(const v1::ChangeExportRequest& request, const Requester& requester,
                     Done done) {
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  const absl::StatusOr<IdentityRecords> identities = ReadIdentities(*tables);
  if (!identities.ok()) return std::move(done)(identities.status());
  const absl::StatusOr<uint64_t> number =
      ResolveIdentity(*identities, request.number(), request.name());
  if (!number.ok()) return std::move(done)(number.status());
  if (!v1::Rights_IsValid(request.rights()))
    return std::move(done)(MakeError(v1::INVALID, "unknown rights: use read, append or write"));

  v1::MetaOp op;
  op.mutable_change_export()->set_number(*number);
  v1::Export& guest_export = *op.mutable_change_export()->mutable_export_();
  guest_export.set_rights(request.rights());
  if (request.has_owner() && !request.no_owner()) *guest_export.mutable_owner() = request.owner();
  // The other fields are read when the operation is applied, after any concurrent change.
  op.mutable_change_export()->set_keep_rights(request.rights() == v1::RIGHTS_UNSPECIFIED);
  op.mutable_change_export()->set_keep_owner(!request.has_owner() && !request.no_owner());
  log_.Propose(std::move(op), [this, by = requester.name, done = std::move(done)](
                                  const absl::StatusOr<v1::MetaResult>& changed) mutable {
    if (!changed.ok()) return std::move(done)(changed.status());
    v1::ChangeExportResponse response;
    *response.mutable_identity() = Describe(*log_.Snapshot(), changed->identity_number(),
                                            changed->identity(), context_.connected.List());
    log_.EmitEvent("guest-changed",
                   StrCat("the permissions of ",
                          DescribeIdentity(changed->identity_number(), changed->identity()),
                          " were changed by ", by));
    std::move(done)(std::move(response));
  });
}

}  // namespace appendfs
