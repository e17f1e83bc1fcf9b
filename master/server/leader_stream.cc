#include "master/server/leader_stream.h"

#include <algorithm>
#include <chrono>

#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr int kMaxPendingRequests = 100;  // limit on pending leader queries per connection
constexpr Duration kMaxLongPollTimeout = std::chrono::minutes(1);

}  // namespace

absl::Status LeaderStream::OnHello(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(const auto call, ParseHeader<v1::LeaderCall>(frame));
  if (!call.has_hello())
    return MakeError(v1::INVALID, "the first message on a connection must be a hello");
  APPENDFS_RETURN_IF_ERROR(CheckProtocol(call.hello().version(), "the peer"));
  const std::string& wanted = call.hello().cluster_uuid();
  if (!wanted.empty() && wanted != cluster_uuid_)
    return MakeError(v1::WRONG_CLUSTER,
                     StrCat("this is a master of cluster ", cluster_uuid_, ", not of ", wanted));
  return absl::OkStatus();
}

absl::Status LeaderStream::OnMessage(const FrameParser::Frame& frame) {
  APPENDFS_ASSIGN_OR_RETURN(const auto call, ParseHeader<v1::LeaderCall>(frame));
  for (const v1::BrokenLink& link : call.broken_links()) links_.OnClientReport(peer_host_, link);
  waiting_.fetch_add(1);
  const Duration timeout = std::chrono::milliseconds(call.patience_ms());
  tracker_.WaitForLeader(
      call.newer_than(), std::min(timeout, kMaxLongPollTimeout),
      [self = std::static_pointer_cast<LeaderStream>(shared_from_this()), id = call.id(),
       with_links = call.wants_broken_links() && may_be_master_](
          const LeaderTracker::Leader& leader) { self->Answer(id, leader, with_links); });
  return absl::OkStatus();
}

bool LeaderStream::Admitted() { return waiting_.load() < kMaxPendingRequests; }

void LeaderStream::Answer(uint64_t id, const LeaderTracker::Leader& leader, bool with_links) {
  const v1::ListMastersResponse all = masters_.List();
  replies().AddSeparate([&](auto& outgoing) {
    v1::LeaderAnswer& answer = outgoing.header;
    answer.set_id(id);
    answer.set_incarnation(leader.incarnation);
    answer.set_leader(leader.address);
    for (const v1::MasterState& master : all.masters())
      answer.add_masters(master.member().address());
    if (with_links) links_.FillAnswer(answer);
  });
  waiting_.fetch_sub(1);
  Pump();
}

}  // namespace appendfs
