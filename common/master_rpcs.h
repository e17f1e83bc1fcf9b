#pragma once

#include "proto/master_calls.pb.h"

// The table of all RPCs from a client to the master. The client's stubs, the master's dispatch and
// the test fakes are generated from it. See "Adding an RPC" in docs/design/metadata.md. The table
// is a macro because a template cannot declare virtual functions or case labels.
//
// Each row is KIND(name, request, response, field of MasterCall, field of MasterAnswer):
// - READ is served from a snapshot of the metadata, by MasterReads::Read.
// - MUTATION is written to the log, and applied by the function Apply<name> in master/state/ops.
//   Its request has a MutationId, and its field has the same name in MetaOp as in MasterCall.
// - SESSION changes a session or its open files. It has its own method in MasterCalls.
// - ASYNC does not block the client. It has its own method in MasterClient and in MasterCalls.
// clang-format off
#define APPENDFS_MASTER_RPCS(READ, MUTATION, SESSION, ASYNC)                                        \
  READ(Lookup, LookupRequest, Entry, lookup, entry)                                                 \
  READ(GetAttributes, GetAttributesRequest, Entry, get_attributes, entry)                           \
  READ(ReadLink, ReadLinkRequest, ReadLinkResponse, read_link, read_link)                           \
  READ(ReadDirectory, ReadDirectoryRequest, ReadDirectoryResponse, read_directory, read_directory)  \
  READ(StatFs, StatFsRequest, StatFsResponse, stat_fs, stat_fs)                                     \
  READ(GetXattr, GetXattrRequest, GetXattrResponse, get_xattr, get_xattr)                           \
  READ(ListXattrs, ListXattrsRequest, ListXattrsResponse, list_xattrs, list_xattrs)                 \
  READ(GetPlan, GetPlanRequest, FilePlan, get_plan, plan)                                           \
  READ(ListLogs, ListLogsRequest, ListLogsResponse, list_logs, list_logs)                           \
  READ(ListLostNames, ListLostNamesRequest, ListLostNamesResponse, list_lost_names,                 \
       list_lost_names)                                                                             \
  READ(PlanSearch, PlanSearchRequest, PlanSearchResponse, plan_search, plan_search)                 \
  MUTATION(SetAttributes, SetAttributesRequest, Entry, set_attributes, entry)                       \
  MUTATION(MakeNode, MakeNodeRequest, MakeNodeResponse, make_node, make_node)                       \
  MUTATION(Link, LinkRequest, Entry, link, entry)                                                   \
  MUTATION(Unlink, UnlinkRequest, UnlinkResponse, unlink, unlink)                                   \
  MUTATION(Rename, RenameRequest, RenameResponse, rename, rename)                                   \
  MUTATION(SetXattr, SetXattrRequest, SetXattrResponse, set_xattr, set_xattr)                       \
  MUTATION(RemoveXattr, RemoveXattrRequest, RemoveXattrResponse, remove_xattr, remove_xattr)        \
  SESSION(OpenSession, OpenSessionRequest, OpenSessionResponse, open_session, open_session)         \
  SESSION(KeepAlive, KeepAliveRequest, KeepAliveResponse, keep_alive, keep_alive)                   \
  SESSION(CloseSession, CloseSessionRequest, CloseSessionResponse, close_session, close_session)    \
  SESSION(Open, OpenRequest, FilePlan, open, plan)                                                  \
  SESSION(Release, ReleaseRequest, ReleaseResponse, release, release)                               \
  ASYNC(OpenTail, OpenTailRequest, OpenTailResponse, open_tail, open_tail)                          \
  ASYNC(ReportReplica, ReportReplicaRequest, ReportReplicaResponse, report_replica, report_replica) \
  ASYNC(ReportLink, ReportLinkRequest, ReportLinkResponse, report_link, report_link)
// clang-format on

// These macros expand X(name, request, response, call_field, answer_field) for the selected rows.
#define APPENDFS_FOR_EACH_RPC(X) APPENDFS_MASTER_RPCS(X, X, X, X)
#define APPENDFS_FOR_EACH_BLOCKING_RPC(X) APPENDFS_MASTER_RPCS(X, X, X, APPENDFS_SKIP_RPC)
#define APPENDFS_FOR_EACH_READ(X) \
  APPENDFS_MASTER_RPCS(X, APPENDFS_SKIP_RPC, APPENDFS_SKIP_RPC, APPENDFS_SKIP_RPC)
#define APPENDFS_FOR_EACH_MUTATION(X) \
  APPENDFS_MASTER_RPCS(APPENDFS_SKIP_RPC, X, APPENDFS_SKIP_RPC, APPENDFS_SKIP_RPC)
#define APPENDFS_SKIP_RPC(...)

namespace appendfs {

// The row of a request type, for use in templates. The fields are pointers to the accessors.
template <class Request>
struct MasterRpc;

#define APPENDFS_RPC_TRAITS(Name, Request, ResponseType, call_field, answer_field)  \
  template <>                                                                       \
  struct MasterRpc<v1::Request> {                                                   \
    using Response = v1::ResponseType;                                              \
    static constexpr auto kCallField = &v1::MasterCall::mutable_##call_field;       \
    static constexpr auto kAnswerField = &v1::MasterAnswer::mutable_##answer_field; \
  };
APPENDFS_FOR_EACH_RPC(APPENDFS_RPC_TRAITS)
#undef APPENDFS_RPC_TRAITS

template <class Request>
using ResponseOf = typename MasterRpc<Request>::Response;

// True for the request of a MUTATION row.
template <class Request>
concept MutationRequest = requires(const Request& request) {
  request.mutation();
};

}  // namespace appendfs
