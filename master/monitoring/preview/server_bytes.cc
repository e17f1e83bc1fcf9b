#include "master/monitoring/preview/server_bytes.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/synchronization/notification.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

// The timeout for trying all replicas of a chunk. It is short, because a user is waiting for the
// page.
constexpr Duration kTotalTimeout = std::chrono::seconds(2);
constexpr Duration kPreviewReadTimeout = std::chrono::milliseconds(600);

bool IsFinal(const v1::Chunk& chunk) {
  return chunk.state() == v1::SEALED || chunk.state() == v1::PARKED;
}

absl::Status NoResponseError(const v1::Chunk& chunk, const absl::Status& last) {
  return MakeError(v1::UNREACHABLE,
                   StrCat("no chunkserver with chunk ", chunk.handle(), " responds",
                          last.ok() ? "" : StrCat(": ", FromAbsl(last.message()))));
}

}  // namespace

ServerBytes::ServerBytes(IoThreads& threads, const Clock& clock, std::string cluster_uuid)
    : clock_(clock),
      cluster_uuid_(std::move(cluster_uuid)),
      timers_(MakeThreadExecutor("previews")),
      links_(threads, *timers_, clock) {}

absl::StatusOr<CallLink::Answer> ServerBytes::CallServer(const std::string& address,
                                                         v1::DataCall call, Duration deadline) {
  struct Waiting {
    absl::Notification answered;
    absl::StatusOr<CallLink::Answer> answer;
  };
  auto waiting = std::make_shared<Waiting>();
  links_.To(address, cluster_uuid_)
      ->Call(std::move(call), std::min(deadline, clock_.Monotonic() + kPreviewReadTimeout),
             [waiting](absl::StatusOr<CallLink::Answer> answer) {
               waiting->answer = std::move(answer);
               waiting->answered.Notify();
             });
  waiting->answered.WaitForNotification();
  return std::move(waiting->answer);
}

absl::StatusOr<uint64_t> ServerBytes::Length(const v1::Chunk& chunk) {
  if (IsFinal(chunk)) return chunk.length();
  const Duration deadline = clock_.Monotonic() + kTotalTimeout;
  absl::Status last;
  for (const v1::ServerAddress& replica : chunk.replicas()) {
    if (replica.server_id() != chunk.primary_id() || replica.address().empty()) continue;
    v1::DataCall call;
    v1::TailLengthsRequest::Item& item = *call.mutable_tail_lengths()->add_items();
    item.set_handle(chunk.handle());
    item.set_epoch(chunk.epoch());
    const absl::StatusOr<CallLink::Answer> answer =
        CallServer(replica.address(), std::move(call), deadline);
    last = answer.status();
    if (!answer.ok() || answer->header.tail_lengths().items().empty()) continue;
    const v1::TailLengthsResponse::Item& reported = answer->header.tail_lengths().items(0);
    if (!reported.has_error()) return reported.length();
    last = FromProto(reported.error());
  }
  std::optional<uint64_t> longest;
  for (const v1::ServerAddress& replica : chunk.replicas()) {
    if (replica.address().empty()) continue;
    v1::DataCall call;
    // A read of zero bytes returns the replica's committed length.
    call.mutable_read()->set_handle(chunk.handle());
    const absl::StatusOr<CallLink::Answer> answer =
        CallServer(replica.address(), std::move(call), deadline);
    if (answer.ok())
      longest = std::max(longest.value_or(0), answer->header.read().committed_length());
    else
      last = answer.status();
  }
  if (!longest) return NoResponseError(chunk, last);
  return *longest;
}

absl::StatusOr<std::string> ServerBytes::Read(const v1::Chunk& chunk, uint64_t offset,
                                              uint32_t length) {
  const Duration deadline = clock_.Monotonic() + kTotalTimeout;
  absl::Status last;
  for (const v1::ServerAddress& replica : chunk.replicas()) {
    if (replica.address().empty()) continue;
    v1::DataCall call;
    v1::ReadRequest& request = *call.mutable_read();
    request.set_handle(chunk.handle());
    request.set_offset(offset);
    request.set_length(length);
    // With `known_length`, a replica can serve these bytes even if it has not yet learned that they
    // are committed.
    request.set_known_length(offset + length);
    request.set_epoch(chunk.epoch());
    const absl::StatusOr<CallLink::Answer> answer =
        CallServer(replica.address(), std::move(call), deadline);
    last = answer.status();
    if (!answer.ok()) continue;
    const std::string_view bytes = answer->payload.view();
    if (bytes.size() == length && Crc32c(bytes) == answer->header.read().crc32c())
      return std::string(bytes);
    last = MakeError(v1::CHECKSUM_MISMATCH,
                     StrCat(replica.address(), " sent ", bytes.size(), " of ", length, " bytes"));
  }
  return NoResponseError(chunk, last);
}

}  // namespace appendfs
