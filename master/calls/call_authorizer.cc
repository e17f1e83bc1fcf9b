#include "master/calls/call_authorizer.h"

#include <memory>
#include <string>
#include <vector>

#include "common/guest_mode.h"
#include "common/ids.h"
#include "common/permissions.h"
#include "common/quota_attribute.h"
#include "common/security/grant.h"
#include "common/str_cat.h"
#include "master/auth/guests.h"
#include "master/auth/identities.h"
#include "master/auth/identity_lists.h"
#include "master/calls/call_visitor.h"
#include "master/calls/guest_redaction.h"
#include "master/calls/guest_request_filter.h"
#include "master/calls/lease_check.h"
#include "master/calls/read_as.h"
#include "master/calls/undelivered_hosts.h"
#include "master/state/host_directories.h"
#include "master/state/identity_table.h"
#include "master/tables/kv.h"
#include "proto/master_calls.pb.h"

namespace appendfs {
namespace {

// Rewrites one response for a guest (restricted client). Its directory appears as the root, files
// of its configured owner show the owner's permissions for all users, and every chunk gets a grant
// (capability token), which chunkservers require from guests. `guest` and `tables` must outlive it.
class GuestResponseFilter {
 public:
  // `client` is the session that sent the request.
  GuestResponseFilter(const Guest& guest, ClientId client, const KeyValueReader& tables,
                      uint64_t now_ns)
      : guest_(guest), client_(client), tables_(tables), now_ns_(now_ns) {}

  // Rewrites `answer`. `requested` is the first inode in the request.
  void Filter(InodeId requested, v1::MasterAnswer& answer) const;

 private:
  std::string GrantFor(InodeId inode) const;
  void FilterAttributes(v1::Attributes& attributes) const;
  void FilterEntry(v1::Entry& entry) const;
  void FilterPlan(v1::FilePlan& plan) const;
  void FilterListing(InodeId directory, v1::ReadDirectoryResponse& page) const;
  void FilterLogs(v1::ListLogsResponse& logs) const;
  void FilterLostNames(v1::ListLostNamesResponse& lost) const;
  void FilterSearchPlan(v1::PlanSearchResponse& plan) const;
  // Rewrites the entries of the other inodes that a namespace mutation changed.
  template <class Response>
  void FilterChangedEntries(Response& response) const;
  template <class Response>
  void SetOwnerAndPath(Response& response) const;

  const Guest& guest_;
  const ClientId client_;
  const KeyValueReader& tables_;
  const uint64_t now_ns_;
};

std::string GuestResponseFilter::GrantFor(InodeId inode) const {
  return SignGrant({guest_.number, client_, inode, guest_.guest_export.rights()}, guest_.key);
}

void GuestResponseFilter::FilterAttributes(v1::Attributes& attributes) const {
  if (attributes.inode() == guest_.guest_export.directory())
    attributes.set_parent(attributes.inode());
  if (guest_.guest_export.has_owner() && attributes.uid() == guest_.guest_export.owner().uid())
    attributes.set_mode(GuestMode(attributes.mode()));
  if (guest_.guest_export.has_read_as())
    attributes.set_mode(ModeShownToReader(guest_.guest_export, attributes));
}

void GuestResponseFilter::FilterPlan(v1::FilePlan& plan) const {
  if (!plan.chunks().empty()) {
    const std::string grant = GrantFor(InodeId(plan.attributes().inode()));
    for (v1::Chunk& chunk : *plan.mutable_chunks()) chunk.set_grant(grant);
    if (plan.has_last_chunk()) plan.mutable_last_chunk()->set_grant(grant);
  }
  plan.clear_ahead();
  FilterAttributes(*plan.mutable_attributes());
}

void GuestResponseFilter::FilterEntry(v1::Entry& entry) const {
  const InodeId inode(entry.attributes().inode());
  // A file that was hard-linked from outside before the directory was exported may belong to the
  // outside directory. The guest then gets no access to its chunks.
  if (entry.attributes().type() != v1::DIRECTORY && entry.attributes().nlink() > 1 &&
      !IsInGuestRoot(guest_, inode, tables_).value_or(false)) {
    entry.clear_tail();
    entry.clear_opened();
  }
  if (entry.has_tail() && !ModeAllows(guest_.guest_export, entry.attributes(), kMayRead)) {
    // Without a grant, the guest cannot ask the primary whether the file has grown.
    v1::Attributes& attributes = *entry.mutable_attributes();
    attributes.set_sealed_bytes(attributes.sealed_bytes() + entry.tail().length());
    if (entry.tail().state() != v1::PARKED) attributes.set_mtime_ns(now_ns_);
    entry.clear_tail();
  }
  if (entry.has_tail()) entry.mutable_tail()->set_grant(GrantFor(inode));
  if (entry.has_opened()) FilterPlan(*entry.mutable_opened());
  FilterAttributes(*entry.mutable_attributes());
}

void GuestResponseFilter::FilterListing(InodeId directory, v1::ReadDirectoryResponse& page) const {
  if (directory.value() == guest_.guest_export.directory()) page.set_parent(directory.value());
  for (v1::DirectoryEntry& entry : *page.mutable_entries())
    if (entry.has_entry()) FilterEntry(*entry.mutable_entry());
}

void GuestResponseFilter::FilterLogs(v1::ListLogsResponse& logs) const {
  for (v1::ListLogsResponse::Log& log : *logs.mutable_logs())
    for (v1::DirectoryEntry& file : *log.mutable_files()) FilterEntry(*file.mutable_entry());
}

void GuestResponseFilter::FilterLostNames(v1::ListLostNamesResponse& lost) const {
  for (v1::LostName& component : *lost.mutable_components())
    FilterAttributes(*component.mutable_attributes());
}

void GuestResponseFilter::FilterSearchPlan(v1::PlanSearchResponse& plan) const {
  for (v1::PlanSearchResponse::Directory& directory : *plan.mutable_directories()) {
    if (!directory.has_attributes()) continue;
    FilterAttributes(*directory.mutable_attributes());
    FilterListing(InodeId(directory.attributes().inode()), *directory.mutable_listing());
    FilterLogs(*directory.mutable_logs());
    FilterLogs(*directory.mutable_earlier());
    FilterLostNames(*directory.mutable_lost());
  }
  for (v1::FilePlan& file : *plan.mutable_files())
    if (file.has_attributes()) FilterPlan(file);
  for (v1::PlanSearchResponse::SiftList& list : *plan.mutable_sift_lists())
    list.set_grant(
        SignGrant({guest_.number, client_, InodeId(), v1::RIGHTS_READ}, guest_.key, list.chunks()));
  LimitHostsToGuest(tables_, guest_.guest_export, plan);
}

template <class Response>
void GuestResponseFilter::FilterChangedEntries(Response& response) const {
  if (!response.has_after()) return;
  for (v1::Entry& entry : *response.mutable_after()->mutable_entries()) FilterEntry(entry);
}

template <class Response>
void GuestResponseFilter::SetOwnerAndPath(Response& response) const {
  const v1::Export& terms = guest_.guest_export;
  if (terms.has_owner()) {
    response.set_owner_uid(terms.owner().uid());
    response.set_owner_gid(terms.owner().gid());
  }
  if (ParentOfHostDirectory(tables_, InodeId(terms.directory())).value_or(InodeId()))
    response.set_root_path(PathOf(tables_, terms));
  if constexpr (std::is_same_v<Response, v1::OpenSessionResponse>)
    if (terms.rights() == v1::RIGHTS_READ) response.set_reader_root_path(PathOf(tables_, terms));
}

// A new response must not compile until it has a case here. Otherwise it could reach a guest with
// unfiltered entries, or with chunks that have no grant.
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"

void GuestResponseFilter::Filter(InodeId requested, v1::MasterAnswer& answer) const {
  using Is = v1::MasterAnswer;
  switch (answer.answer_case()) {
    case Is::kOpenSession:
      answer.mutable_open_session()->set_root(guest_.guest_export.directory());
      answer.mutable_open_session()->set_rights(guest_.guest_export.rights());
      return SetOwnerAndPath(*answer.mutable_open_session());
    case Is::kEntry: return FilterEntry(*answer.mutable_entry());
    case Is::kMakeNode:
      FilterEntry(*answer.mutable_make_node()->mutable_entry());
      return FilterChangedEntries(*answer.mutable_make_node());
    case Is::kUnlink: return FilterChangedEntries(*answer.mutable_unlink());
    case Is::kRename: return FilterChangedEntries(*answer.mutable_rename());
    case Is::kReadDirectory: return FilterListing(requested, *answer.mutable_read_directory());
    case Is::kListLogs: return FilterLogs(*answer.mutable_list_logs());
    case Is::kListLostNames: return FilterLostNames(*answer.mutable_list_lost_names());
    case Is::kPlanSearch: return FilterSearchPlan(*answer.mutable_plan_search());
    case Is::kPlan: return FilterPlan(*answer.mutable_plan());
    case Is::kOpenTail:
      if (!answer.open_tail().has_tail()) return;  // a sealed file has no tail chunk
      return answer.mutable_open_tail()->mutable_tail()->set_grant(
          GrantFor(InodeId(answer.open_tail().tail().inode())));
    case Is::kKeepAlive:
      SetOwnerAndPath(*answer.mutable_keep_alive()->mutable_guest());
      return answer.mutable_keep_alive()->set_rights(guest_.guest_export.rights());
    // The following response types contain no entries and no chunks, so they need no filtering.
    case Is::kCloseSession:
    case Is::kReadLink:
    case Is::kStatFs:
    case Is::kGetXattr:
    case Is::kListXattrs:
    case Is::kSetXattr:
    case Is::kRemoveXattr:
    case Is::kRelease:
    case Is::kReportReplica:
    case Is::kReportLink:
    case Is::ANSWER_NOT_SET: return;
  }
}

#pragma GCC diagnostic pop

// Returns true if the request, before it is filtered, may replace a name or an attribute.
bool MayReplace(const v1::MasterCall& call) {
  return (call.has_rename() && !call.rename().no_replace()) ||
         (call.has_set_xattr() && !call.set_xattr().create());
}

}  // namespace

// A session opened before the cluster was closed has no owner, and any caller except a guest may
// continue it. The session of a revoked identity may be continued by the identity that joined again
// under the same name and, for a guest, with the same directory, rights and owner.
absl::Status CallAuthorizer::CheckClient(const Caller& caller, ClientId client) const {
  if (caller.identity == 0) return absl::OkStatus();
  const uint64_t owner = context_.sessions.IdentityOf(client);
  if (owner == caller.identity) return absl::OkStatus();
  if (owner == 0 ? !caller.is_guest : IsSuccessor(caller.identity, owner)) return absl::OkStatus();
  return NoSession(client);
}

bool CallAuthorizer::IsSuccessor(uint64_t identity, uint64_t owner) const {
  const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
  const auto now = FindIdentity(*tables, identity), before = FindIdentity(*tables, owner);
  return now.ok() && *now && before.ok() && *before && (*before)->ended() &&
         (*before)->role() == (*now)->role() &&
         (*before)->export_().SerializeAsString() == (*now)->export_().SerializeAsString() &&
         ((*before)->name() == (*now)->name() || RequestedName(**before) == RequestedName(**now));
}

absl::StatusOr<Guest> CallAuthorizer::FindGuest(uint64_t identity) const {
  if (context_.identities) return context_.identities->guests().Find(identity);
  return MakeError(v1::ACCESS_DENIED, "this cluster is open, and has no guests");
}

absl::StatusOr<CallAuthorizer::Authorization> CallAuthorizer::Authorize(
    const Caller& caller, v1::MasterCall& call) const {
  absl::StatusOr<Authorization> authorization = Limit(caller, call);
  // A refusal needs the leader lease too: a newer leader might accept the request.
  return authorization.ok() ? authorization : CheckLeaderLease(context_, std::move(authorization));
}

absl::StatusOr<CallAuthorizer::Authorization> CallAuthorizer::Limit(const Caller& caller,
                                                                    v1::MasterCall& call) const {
  Authorization authorization;
  authorization.client = WithRequest(
      call, [](const auto& request) { return ClientIn(request); }, ClientId());
  if (!call.has_open_session()) APPENDFS_RETURN_IF_ERROR(CheckClient(caller, authorization.client));
  if (!caller.is_guest) return authorization;

  APPENDFS_ASSIGN_OR_RETURN(const Guest guest, FindGuest(caller.identity));
  authorization.guest = caller.identity;
  if (guest.guest_export.has_owner()) authorization.guest_owner = guest.guest_export.owner().uid();
  const std::vector<InodeId> inodes = WithRequest(
      call, [](const auto& request) { return InodesIn(request); }, std::vector<InodeId>());
  if (!inodes.empty()) authorization.inode = inodes.front();
  authorization.replace_forbidden =
      guest.guest_export.rights() < v1::RIGHTS_WRITE && MayReplace(call);
  authorization.reads_quota = call.has_get_xattr() && call.get_xattr().name() == kQuotaAttribute;
  APPENDFS_RETURN_IF_ERROR(
      GuestRequestFilter(guest, *context_.log.Snapshot(), context_.clock).Limit(call));
  return authorization;
}

void CallAuthorizer::FilterResponse(const Authorization& authorization,
                                    v1::MasterAnswer& answer) const {
  if (authorization.guest == 0) return;
  const absl::StatusOr<Guest> guest = FindGuest(authorization.guest);
  if (!guest.ok()) {
    answer.clear_answer();  // the guest's identity was revoked while the request was running
    *answer.mutable_error() = ToProto(guest.status());
    return;
  }
  const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
  const InodeId root(guest->guest_export.directory());
  if (answer.has_error()) {
    RedactError(*tables, root, *answer.mutable_error());
    if (authorization.replace_forbidden && answer.error().reason() == v1::ENTRY_EXISTS)
      *answer.mutable_error() = ToProto(MakeError(
          v1::NOT_PERMITTED,
          StrCat(answer.error().message(), ", and replacing it requires the write right")));
    return;
  }
  if (authorization.reads_quota)
    answer.mutable_get_xattr()->set_value(QuotaForGuest(*tables, root, authorization.inode)
                                              .value_or(v1::QuotaInfo())
                                              .SerializeAsString());
  GuestResponseFilter(*guest, authorization.client, *tables, context_.clock.WallNanos())
      .Filter(authorization.inode, answer);
}

absl::Status CallAuthorizer::CheckLock(const Caller& caller, const v1::FileLockSpec& lock,
                                       bool is_taken) const {
  if (!caller.is_guest) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const Guest guest, FindGuest(caller.identity));
  return GuestRequestFilter(guest, *context_.log.Snapshot(), context_.clock)
      .CheckLock(lock, is_taken);
}

absl::Status CallAuthorizer::CheckMasterKeepsLocks(const Caller& caller, InodeId log) const {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId host, HostDirectoryOfLog(*context_.log.Snapshot(), log));
  if (!host) return absl::OkStatus();
  if (caller.is_guest) {
    APPENDFS_ASSIGN_OR_RETURN(const Guest guest, FindGuest(caller.identity));
    if (InodeId(guest.guest_export.directory()) == host) return absl::OkStatus();
  }
  return MakeError(v1::NOT_SUPPORTED,
                   StrCat("inode=", log,
                          " is in a host's directory, whose locks only that host's mount keeps: "
                          "take the lock on that host, or lock a file outside its directory"));
}

}  // namespace appendfs
