#include "master/calls/client_stream.h"

#include <algorithm>
#include <chrono>
#include <vector>

#include "common/expected_cluster.h"
#include "common/protocol.h"
#include "common/str_cat.h"
#include "master/activity/activity_monitor.h"
#include "master/calls/call_visitor.h"
#include "master/calls/lease_check.h"
#include "master/calls/name_audit.h"
#include "master/calls/path_claims.h"
#include "master/state/chunk_pages.h"
#include "master/state/late_ranges.h"
#include "master/state/reads.h"

namespace appendfs {
namespace {

// How long a create waits for the first chunk. A client that creates a file for appending would
// request that chunk next, so it loses nothing by waiting here.
constexpr Duration kFirstChunkTimeout = std::chrono::milliseconds(300);
constexpr size_t kRemovedInodesPerInvalidation = 256;

// Returns true for a regular file that is empty, or has an unsealed last chunk.
bool MayOpenInLookup(const v1::Entry& entry) {
  return entry.has_tail() ||
         (entry.attributes().type() == v1::REGULAR && entry.attributes().sealed_bytes() == 0);
}

void RecordHost(const LeaderContext& context, uint64_t client, std::string_view host,
                const std::string& address) {
  if (context.activity)
    context.activity->OnClient(*context.log.Snapshot(), ClientId(client), host, address);
}

// Returns a function that maps the response of a mutation to the inodes that the mutation changed.
// By default, these are the inodes in the request.
template <class Request>
auto InodesChangedBy(const Request& request) {
  return [inodes = InodesIn(request)](const auto&) mutable { return std::move(inodes); };
}
auto InodesChangedBy(const v1::LinkRequest& request) {
  return [parent = InodeId(request.parent()), inode = InodeId(request.inode())](const v1::Entry&) {
    return std::vector<InodeId>{parent, inode};
  };
}
auto InodesChangedBy(const v1::UnlinkRequest& request) {
  return [parent = InodeId(request.parent())](const v1::UnlinkResponse& unlinked) {
    return std::vector<InodeId>{parent, InodeId(unlinked.inode())};
  };
}
auto InodesChangedBy(const v1::RenameRequest& request) {
  return [from = InodeId(request.parent()),
          to = InodeId(request.new_parent())](const v1::RenameResponse& renamed) {
    return std::vector<InodeId>{from, to, InodeId(renamed.inode()),
                                InodeId(renamed.replaced_inode())};
  };
}

template <class Response>
InodeId InodeRemovedBy(const Response&) {
  return InodeId();
}
InodeId InodeRemovedBy(const v1::UnlinkResponse& unlinked) { return InodeId(unlinked.inode()); }
InodeId InodeRemovedBy(const v1::RenameResponse& renamed) {
  return InodeId(renamed.replaced_inode());
}

}  // namespace

absl::Status ClientStream::OnHello(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(const auto call, ParseHeader<v1::MasterCall>(frame));
  if (!call.has_hello())
    return MakeError(v1::INVALID, "the first message on a client connection must be a hello");
  APPENDFS_RETURN_IF_ERROR(CheckProtocol(call.hello().version(), "the client"));
  APPENDFS_RETURN_IF_ERROR(
      CheckExpectedCluster(call.hello().cluster_uuid(), calls_.cluster_uuid()));
  watcher_ = leases_.Join(Self());
  return absl::OkStatus();
}

void ClientStream::FillHelloResponse(v1::MasterAnswer& answer) {
  answer.set_incarnation(calls_.incarnation());
}

void ClientStream::OnEnded() {
  if (watcher_ != 0) leases_.Leave(watcher_);
  on_ended_();
}

void ClientStream::Enqueue(const InodeLeaseTable::Invalidation& invalidation) {
  replies().AddSeparate([&](auto& outgoing) {
    v1::Changed& changed = *outgoing.header.mutable_changed();
    changed.set_number(invalidation.number);
    for (InodeId inode : invalidation.ids) changed.add_inodes(inode.value());
  });
}

void ClientStream::Answer(v1::MasterAnswer answer) {
  if (const size_t bytes = answer.ByteSizeLong(); bytes > kMaxFrameBytes) {
    *answer.mutable_error() =
        ToProto(MakeError(v1::TOO_LARGE, StrCat("the response is too large: ", bytes, " bytes")));
    answer.clear_answer();
  }
  replies().AddSeparate([&](auto& outgoing) { outgoing.header = std::move(answer); });
  in_flight_.fetch_sub(1);
  Pump();
}

uint32_t ClientStream::GrantedMs() const {
  using std::chrono::milliseconds;
  const Duration granted = ClampToLeaderLease(calls_.lease(), milliseconds(leases_.granted_ms()));
  return static_cast<uint32_t>(std::chrono::duration_cast<milliseconds>(granted).count());
}

template <class Response>
Reply<Response> ClientStream::Answer(CallContext call_context,
                                     Response* (v1::MasterAnswer::*slot)()) {
  return [self = Self(), call_context, slot](absl::StatusOr<Response> result) {
    v1::MasterAnswer answer;
    answer.set_id(call_context.id);
    if (call_context.watched) answer.set_watched_ms(self->GrantedMs());
    if (result.ok())
      *(answer.*slot)() = *std::move(result);
    else
      *answer.mutable_error() = ToProto(result.status());
    self->calls_.authorizer().FilterResponse(call_context.authorization, answer);
    self->observer_.OnAnswered(call_context.call, call_context.began);
    self->Answer(std::move(answer));
  };
}

template <class Request, class Inodes>
Reply<ResponseOf<Request>> ClientStream::AnswerChange(CallContext call_context,
                                                      const Request& request, Inodes inodes) {
  return [self = Self(), inodes = std::move(inodes), answer = AnswerTo(call_context, request)](
             absl::StatusOr<ResponseOf<Request>> result) mutable {
    if (!result.ok()) return std::move(answer)(std::move(result));
    const std::vector<InodeId> changed = inodes(*result);
    const InodeId removed = InodeRemovedBy(*result);
    self->leases_.Change(changed, self->watcher_,
                         [answer = std::move(answer), result = std::move(result)]() mutable {
                           std::move(answer)(std::move(result));
                         });
    if (removed) self->EndLeaseLater(removed);
  };
}

void ClientStream::EndLeaseLater(InodeId removed) {
  std::vector<InodeId> batch;
  {
    absl::MutexLock lock(&removed_mutex_);
    removed_.push_back(removed);
    if (removed_.size() < kRemovedInodesPerInvalidation) return;
    batch.swap(removed_);
  }
  leases_.Change(batch, /*except=*/0, [] {});
}

absl::Status ClientStream::OnMessage(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(auto call, ParseHeader<v1::MasterCall>(frame));
  if (call.call_case() == v1::MasterCall::kHeard) {
    leases_.OnAck(watcher_, call.heard());
    return absl::OkStatus();
  }
  in_flight_.fetch_add(1);
  CallContext call_context{call.id(),          /*watched=*/false, call.call_case(),
                           call.patience_ms(), observer_.Now(),   {}};
  if (absl::Status admitted = Admit(call_context, call); !admitted.ok()) {
    Answer(call_context, &v1::MasterAnswer::mutable_entry)(std::move(admitted));
    return absl::OkStatus();
  }
  // The modes that a guest has cached depend on its owner. It drops them when it reconnects.
  if (!guest_owner_) guest_owner_ = call_context.authorization.guest_owner;
  if (guest_owner_ != call_context.authorization.guest_owner)
    return MakeError(v1::NOT_READY, "the owner of this guest has changed");
  call_context.watched = call.watch() && leases_.Renew(watcher_);
  Run(call_context, call);
  return absl::OkStatus();
}

absl::Status ClientStream::Admit(CallContext& call_context, v1::MasterCall& call) {
  APPENDFS_RETURN_IF_ERROR(calls_.CheckIncarnation(call.incarnation()));
  APPENDFS_RETURN_IF_ERROR(calls_.CheckMetadataIsCurrent());
  APPENDFS_ASSIGN_OR_RETURN(call_context.authorization,
                            calls_.authorizer().Authorize(caller(), call));
  return absl::OkStatus();
}

// A lease must be registered before the read, or a change in between would be missed. The child's
// inode is only known from the lookup, so it is leased afterwards and read again.
absl::StatusOr<v1::Entry> ClientStream::LookupWatched(CallContext& call_context,
                                                      const v1::LookupRequest& request) {
  leases_.Watch(watcher_, {InodeId(request.parent())});
  absl::StatusOr<v1::Entry> found = calls_.Read(request);
  if (!found.ok()) return found;
  leases_.Watch(watcher_, {InodeId(found->attributes().inode())});
  v1::GetAttributesRequest again;
  again.set_client_id(request.client_id());
  again.set_inode(found->attributes().inode());
  absl::StatusOr<v1::Entry> entry = calls_.Read(again);
  call_context.watched = entry.ok();
  return entry.ok() ? entry : found;
}

absl::StatusOr<v1::Entry> ClientStream::Lookup(CallContext& call_context,
                                               const v1::LookupRequest& request) {
  absl::StatusOr<v1::Entry> entry =
      call_context.watched ? LookupWatched(call_context, request) : calls_.Read(request);
  if (request.open() && HasReason(entry.status(), v1::NO_ENTRY)) Expect(request);
  if (!request.open() || !entry.ok() || !MayOpenInLookup(*entry)) return entry;
  v1::OpenRequest open;
  open.set_client_id(request.client_id());
  open.set_sender_id(request.sender_id());
  open.set_inode(entry->attributes().inode());
  *open.mutable_page() = request.page();
  absl::StatusOr<v1::FilePlan> plan = Open(open);
  if (!plan.ok()) return entry;  // the client gets the error when it opens the file
  if (!plan->appendable()) calls_.BeginTail(ClientId(request.client_id()), InodeId(open.inode()));
  *entry->mutable_opened() = *std::move(plan);
  return entry;
}

void ClientStream::Expect(const v1::LookupRequest& request) {
  expected_.FindOrMake({request.parent(), request.name()});
  calls_.ExpectFile(ClientId(request.client_id()));
}

absl::StatusOr<v1::ReadDirectoryResponse> ClientStream::ReadDirectory(
    CallContext& call_context, const v1::ReadDirectoryRequest& request) {
  if (!call_context.watched || !request.with_entries()) return calls_.Read(request);
  v1::ReadDirectoryRequest names = request;
  names.set_with_entries(false);
  leases_.Watch(watcher_, {InodeId(request.inode())});
  APPENDFS_ASSIGN_OR_RETURN(const v1::ReadDirectoryResponse first, calls_.Read(names));
  std::vector<InodeId> inodes;
  for (const v1::DirectoryEntry& entry : first.entries()) inodes.emplace_back(entry.inode());
  leases_.Watch(watcher_, inodes);
  APPENDFS_ASSIGN_OR_RETURN(v1::ReadDirectoryResponse page, calls_.Read(request));
  call_context.watched = page.entries_size() == first.entries_size();
  for (int i = 0; call_context.watched && i < page.entries_size(); ++i)
    call_context.watched = page.entries(i).inode() == first.entries(i).inode();
  return page;
}

void ClientStream::Serve(CallContext call_context, const v1::MakeNodeRequest& request) {
  auto changed = [self = Self(), call_context,
                  parent = InodeId(request.parent())](const v1::MakeNodeResponse& made) {
    if (!made.created()) return std::vector<InodeId>();
    // Leasing the new inode only now is safe: any change to it comes later in the log, so its
    // invalidation comes later too.
    if (call_context.watched)
      self->leases_.Watch(self->watcher_, {InodeId(made.entry().attributes().inode())});
    return std::vector<InodeId>{parent};
  };
  auto answer = AnswerChange(call_context, request, changed);
  if (request.open() && request.type() == v1::REGULAR)
    answer = [self = Self(),
              next = std::move(answer)](absl::StatusOr<v1::MakeNodeResponse> made) mutable {
      if (made.ok() && made->created()) self->calls_.WarnOfLimits(*made->mutable_entry());
      std::move(next)(std::move(made));
    };
  const bool expected = expected_.Erase({request.parent(), request.name()});
  if (request.open() && request.appends())
    answer =
        WithFirstChunk(call_context, request.mutation().client_id(), expected, std::move(answer));
  calls_.Mutate(request, std::move(answer));
}

Reply<v1::MakeNodeResponse> ClientStream::WithFirstChunk(CallContext call_context, uint64_t client,
                                                         bool is_expected,
                                                         Reply<v1::MakeNodeResponse> answer) {
  return [self = Self(), call_context, client, is_expected,
          answer = std::move(answer)](absl::StatusOr<v1::MakeNodeResponse> made) mutable {
    if (!made.ok() || !made->created()) return std::move(answer)(std::move(made));
    const InodeId inode(made->entry().attributes().inode());
    const bool is_ready = is_expected || made->entry().has_tail();
    made->mutable_entry()->clear_tail();  // the result of a retry may have an old one
    if (!is_ready) self->calls_.BeginTail(ClientId(client), inode);
    if (!is_ready || !self->calls_.MayOpenTailEarly(inode))
      return std::move(answer)(std::move(made));
    if (call_context.watched)
      // Lease the new inode before its first chunk is opened, so that no change to it is missed.
      self->leases_.Watch(self->watcher_, {inode});
    v1::OpenTailRequest request;
    request.set_client_id(client);
    request.set_inode(inode.value());
    self->calls_.OpenTail(
        request, kFirstChunkTimeout,
        [self, inode, answer = std::move(answer),
         made = std::move(made)](absl::StatusOr<v1::OpenTailResponse> opened) mutable {
          if (!opened.ok()) return std::move(answer)(std::move(made));
          v1::Entry& entry = *made->mutable_entry();
          *entry.mutable_tail() = opened->tail();
          *entry.mutable_opened()->mutable_attributes() = entry.attributes();
          *entry.mutable_opened()->add_chunks() = opened->tail();
          entry.mutable_opened()->set_appendable(true);
          // The creator learns of the tail from the response. Other clients that cache the file are
          // invalidated first.
          self->leases_.Change(
              {inode}, self->watcher_,
              [self, answer = std::move(answer), made = std::move(made)]() mutable {
                const v1::Chunk& tail = made->entry().tail();
                self->calls_.announced_tails().Add(ChunkHandle(tail.handle()), Epoch(tail.epoch()));
                std::move(answer)(std::move(made));
              });
        });
  };
}

template <class Request>
void ClientStream::Serve(CallContext call_context, const Request& request) {
  if constexpr (MutationRequest<Request>) {
    Reply<ResponseOf<Request>> answer =
        AnswerChange(call_context, request, InodesChangedBy(request));
    if constexpr (requires { AuditEntryFor(calls_.context(), caller(), request); }) {
      if (std::optional<AuditEntry> entry = AuditEntryFor(calls_.context(), caller(), request)) {
        entry->address = peer_address();
        answer = [audit = calls_.context().audit, entry = *std::move(entry),
                  next = std::move(answer)](absl::StatusOr<ResponseOf<Request>> response) mutable {
          entry.result = response.status();
          audit->Done(std::move(entry));
          std::move(next)(std::move(response));
        };
      }
    }
    calls_.Mutate(request, std::move(answer));
  } else {
    AnswerTo(call_context, request)(calls_.Read(request));
  }
}

void ClientStream::Run(CallContext call_context, v1::MasterCall& call) {
  const auto serve = [&](const auto& request) {
    Serve(call_context, request);
    return true;
  };
  if (WithRequest(call, serve, false)) return;
  Answer(call_context, &v1::MasterAnswer::mutable_entry)(
      MakeError(v1::INVALID, "this master does not support the request"));
}

void ClientStream::Serve(CallContext call_context, const v1::OpenSessionRequest& request) {
  auto opened = [self = Self(), host = request.host(), address = peer_address(),
                 answer = AnswerTo(call_context, request)](
                    absl::StatusOr<v1::OpenSessionResponse> session) mutable {
    if (session.ok()) RecordHost(self->calls_.context(), session->client_id(), host, address);
    std::move(answer)(std::move(session));
  };
  calls_.OpenSession(request, std::move(opened), caller());
}

void ClientStream::Serve(CallContext call_context, const v1::KeepAliveRequest& request) {
  absl::StatusOr<v1::KeepAliveResponse> response = calls_.KeepAlive(request, caller());
  // Path claims and reports on an inherited spool may come from another host than the session's.
  if (response.ok() && !request.has_path_claim() && !request.has_inherited())
    RecordHost(calls_.context(), request.client_id(), request.host(), peer_address());
  if (!response.ok() || !request.has_path_claim())
    return AnswerTo(call_context, request)(std::move(response));
  ServePathClaim(calls_.context(), request, *std::move(response), AnswerTo(call_context, request));
}

void ClientStream::Serve(CallContext call_context, const v1::CloseSessionRequest& request) {
  calls_.CloseSession(request, AnswerTo(call_context, request));
}

void ClientStream::Serve(CallContext call_context, const v1::LookupRequest& request) {
  // Lookup may clear `call_context.watched`, so it must run before AnswerTo copies the context.
  absl::StatusOr<v1::Entry> entry = Lookup(call_context, request);
  AnswerTo(call_context, request)(std::move(entry));
}

// The watches are on the inodes that the request names, and not on the entries of its directories.
void ClientStream::Serve(CallContext call_context, const v1::PlanSearchRequest& request) {
  if (call_context.watched) {
    std::vector<InodeId> inodes;
    for (const auto* const ids : {&request.directories(), &request.files()})
      for (int i = 0; i < std::min<int>(ids->size(), kMaxPage); ++i) inodes.emplace_back((*ids)[i]);
    leases_.Watch(watcher_, inodes);
  }
  AnswerTo(call_context, request)(calls_.Read(request));
}

void ClientStream::Serve(CallContext call_context, const v1::GetAttributesRequest& request) {
  if (call_context.watched && !request.of_log())
    leases_.Watch(watcher_, {InodeId(request.inode())});
  absl::StatusOr<v1::Entry> entry = calls_.Read(request);
  if (!entry.ok() || !request.of_log() || request.late().empty())
    return AnswerTo(call_context, request)(std::move(entry));
  v1::MetaOp op;
  *op.mutable_note_late() = ToNoteLateOp(request, calls_.context().clock.WallNanos());
  auto noted = [entry = std::move(entry), reply = AnswerTo(call_context, request)](
                   absl::StatusOr<v1::MetaResult> result) mutable {
    // The client retries at the next leader. A refusal must not keep its spool from draining.
    if (IsTransient(result.status())) entry = result.status();
    std::move(reply)(std::move(entry));
  };
  calls_.context().log.Propose(std::move(op), std::move(noted));
}

void ClientStream::Serve(CallContext call_context, const v1::ReadDirectoryRequest& request) {
  absl::StatusOr<v1::ReadDirectoryResponse> page = ReadDirectory(call_context, request);
  AnswerTo(call_context, request)(std::move(page));
}

void ClientStream::Serve(CallContext call_context, const v1::ReleaseRequest& request) {
  AnswerTo(call_context, request)(calls_.Release(request));
}

void ClientStream::Serve(CallContext call_context, const v1::ReportReplicaRequest& request) {
  AnswerTo(call_context, request)(calls_.ReportReplica(request));
}

void ClientStream::Serve(CallContext call_context, const v1::ReportLinkRequest& request) {
  AnswerTo(call_context, request)(calls_.ReportLink(request, peer_address()));
}

// Once the tail is open, the file can grow without the master, so every cached size must be
// invalidated, including the caller's. The caller receives its invalidation before the response, so
// the response need not wait for its acknowledgement. Other clients that request the same tail do
// wait for it.
void ClientStream::Serve(CallContext call_context, const v1::OpenTailRequest& request) {
  calls_.OpenTail(request, std::chrono::milliseconds(call_context.timeout_ms),
                  [self = Self(), answer = AnswerTo(call_context, request)](
                      absl::StatusOr<v1::OpenTailResponse> opened) mutable {
                    if (!opened.ok() ||
                        (opened->has_tail() && self->calls_.announced_tails().Has(opened->tail())))
                      return std::move(answer)(std::move(opened));
                    const InodeId inode(opened->inode());
                    // A reply without a tail acknowledges the last batches of a sealed file. It
                    // needs the invalidation too, because recovery may have committed them without
                    // any primary announcing the new length.
                    self->leases_.Change({inode}, 0,
                                         [self, handle = ChunkHandle(opened->tail().handle()),
                                          epoch = Epoch(opened->tail().epoch())] {
                                           if (handle)
                                             self->calls_.announced_tails().Add(handle, epoch);
                                         });
                    self->leases_.Change(
                        {inode}, self->watcher_,
                        [answer = std::move(answer), opened = std::move(opened)]() mutable {
                          std::move(answer)(std::move(opened));
                        });
                  });
}

absl::StatusOr<v1::FilePlan> ClientStream::Open(const v1::OpenRequest& request) {
  APPENDFS_ASSIGN_OR_RETURN(v1::FilePlan plan, calls_.Open(request));
  if (const v1::Chunk* last = LastChunkOf(plan))
    plan.set_appendable(last->state() == v1::OPEN && calls_.announced_tails().Has(*last) &&
                        !calls_.MayBeDormant(plan.attributes(), ClientId(request.sender_id())));
  if (plan.appendable()) plan.set_sender_id(request.sender_id());
  return plan;
}

// A client that gets NO_ENTRY looks the name up again, and would keep finding it until the removal
// is committed. So that error is delayed until the pending mutations are visible.
void ClientStream::Serve(CallContext call_context, const v1::OpenRequest& request) {
  absl::StatusOr<v1::FilePlan> plan = Open(request);
  Reply<v1::FilePlan> answer = AnswerTo(call_context, request);
  if (plan.ok()) calls_.OpenAhead(request, *plan);
  if (plan.ok()) return calls_.FinishOpen(*std::move(plan), std::move(answer));
  if (!HasReason(plan.status(), v1::NO_ENTRY)) return std::move(answer)(std::move(plan));
  calls_.AwaitChanges(
      [answer = std::move(answer), gone = plan.status()](const absl::Status& committed) mutable {
        std::move(answer)(committed.ok() ? gone : committed);
      });
}

}  // namespace appendfs
