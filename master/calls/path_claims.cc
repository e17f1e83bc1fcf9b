#include "master/calls/path_claims.h"

#include <utility>

namespace appendfs {

void ServePathClaim(const LeaderContext& context, const v1::KeepAliveRequest& request,
                    v1::KeepAliveResponse response, Reply<v1::KeepAliveResponse> reply) {
  v1::MetaOp op;
  op.mutable_note_spool()->set_client_id(request.client_id());
  *op.mutable_note_spool()->mutable_path_claim() = request.path_claim();
  context.log.Propose(std::move(op), [response = std::move(response), reply = std::move(reply)](
                                         absl::StatusOr<v1::MetaResult> result) mutable {
    if (!result.ok()) return std::move(reply)(result.status());
    if (result->has_error()) return std::move(reply)(FromProto(result->error()));
    response.mutable_path_claim()->set_taken_through(result->id());
    std::move(reply)(std::move(response));
  });
}

}  // namespace appendfs
