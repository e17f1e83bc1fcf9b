#include "master/calls/path_claims.h"

#include <utility>

#include "master/state/spool_records.h"

namespace appendfs {
namespace {

absl::StatusOr<v1::KeepAliveResponse> WithClaimResult(v1::KeepAliveResponse response,
                                                      const absl::StatusOr<uint64_t>& taken) {
  APPENDFS_RETURN_IF_ERROR(taken.status());
  response.mutable_path_claim()->set_taken_through(*taken);
  return response;
}

}  // namespace

void ServePathClaim(const LeaderContext& context, const v1::KeepAliveRequest& request,
                    v1::KeepAliveResponse response, Reply<v1::KeepAliveResponse> reply) {
  // A master of the previous release could not apply the claim. Waiting for the end of the upgrade
  // would hold back the logs of all hosts, to protect only against a copied spool.
  if (!CheckNoneRunsAnotherRelease(context.masters).ok()) {
    const absl::StatusOr<uint64_t> taken =
        PeekPathClaim(*context.log.Snapshot(), ClientId(request.client_id()), request.path_claim());
    return std::move(reply)(WithClaimResult(std::move(response), taken));
  }
  v1::MetaOp op;
  op.mutable_note_spool()->set_client_id(request.client_id());
  *op.mutable_note_spool()->mutable_path_claim() = request.path_claim();
  context.log.Propose(std::move(op), [response = std::move(response), reply = std::move(reply)](
                                         absl::StatusOr<v1::MetaResult> result) mutable {
    if (!result.ok()) return std::move(reply)(result.status());
    if (result->has_error()) return std::move(reply)(FromProto(result->error()));
    std::move(reply)(WithClaimResult(std::move(response), result->id()));
  });
}

}  // namespace appendfs
