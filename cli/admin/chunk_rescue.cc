#include "cli/admin/chunk_rescue.h"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "absl/synchronization/notification.h"
#include "cli/support/chunkserver_admin_client.h"
#include "cli/support/format.h"
#include "cli/support/local_io.h"
#include "client/rpc/chunk_client.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/link/io_threads.h"
#include "common/os/trusted_directory.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs::cli {
namespace {

constexpr uint64_t kRescueBytes = 1 << 20;  // bytes per read request to a chunkserver

}  // namespace

// Reads from chunkservers over the same data links that clients use.
class ChunkRescue::Links {
 public:
  Links(const std::string& cluster_uuid, std::shared_ptr<Credentials> credentials)
      : threads_("links", 1, std::move(credentials)),
        timers_(MakeThreadExecutor("rescue")),
        chunks_(ChunkClient::Create(cluster_uuid, threads_, *timers_, clock_, /*watch=*/false,
                                    /*origin=*/0)) {}
  ~Links() {
    chunks_->Stop();
    threads_.Stop();
    timers_.reset();
  }

  absl::StatusOr<Buffer> Read(const std::string& address, const v1::ReadRequest& request,
                              Duration timeout) {
    absl::Notification answered;
    absl::StatusOr<ReadReply> reply;
    chunks_->Read(address, request, clock_.Monotonic() + timeout,
                  [&](absl::StatusOr<ReadReply> came) {
                    reply = std::move(came);
                    answered.Notify();
                  });
    answered.WaitForNotification();
    if (!reply.ok()) return reply.status();
    if (Crc32c(reply->payload.view()) != reply->crc32c)
      return MakeError(v1::CHECKSUM_MISMATCH, "the data does not match its checksum");
    return std::move(reply->payload);
  }

 private:
  const SystemClock clock_;
  IoThreads threads_;
  std::unique_ptr<Executor> timers_;
  const std::unique_ptr<ChunkClient> chunks_;
};

ChunkRescue::ChunkRescue(const std::string& cluster_uuid, CallOptions options)
    : options_(std::move(options)),
      links_(std::make_unique<Links>(cluster_uuid, options_.credentials)) {}
ChunkRescue::~ChunkRescue() = default;

std::vector<OrphanReplica> ChunkRescue::FindReplicas(const v1::UnknownChunk& chunk,
                                                     absl::Status& error) const {
  std::vector<OrphanReplica> replicas;
  for (const v1::ServerAddress& server : chunk.replicas()) {
    v1::InspectRequest request;
    request.add_handles(chunk.handle());
    const auto state =
        ChunkserverAdminClient(server.server_id(), server.address(), options_).Call(request);
    if (!state.ok() || state->items_size() != 1)
      error = state.status();
    else if (state->items(0).has_error())
      error = FromProto(state->items(0).error());
    else if (state->items(0).damaged())
      error = MakeError(v1::REPLICA_DAMAGED,
                        StrCat("chunkserver ", server.address(), " has a damaged replica"));
    else
      replicas.push_back(
          {server.address(), state->items(0).epoch(), state->items(0).durable_length()});
  }
  SortForReading(replicas);
  return replicas;
}

absl::StatusOr<ChunkRescue::Rescued> ChunkRescue::Read(const v1::UnknownChunk& chunk, Sink sink) {
  Rescued rescued{.length = chunk.length()};
  const std::vector<OrphanReplica> replicas = FindReplicas(chunk, rescued.error);
  if (!replicas.empty()) rescued.length = replicas.front().length;
  for (const OrphanReplica& replica : replicas) {
    const uint64_t end = std::min(replica.length, rescued.length);
    while (rescued.bytes < end) {
      v1::ReadRequest request;
      request.set_handle(chunk.handle());
      request.set_offset(rescued.bytes);
      request.set_length(static_cast<uint32_t>(std::min(kRescueBytes, end - rescued.bytes)));
      request.set_known_length(end);
      request.set_epoch(replica.epoch);
      const absl::StatusOr<Buffer> bytes = links_->Read(replica.address, request, options_.timeout);
      if (!bytes.ok() || bytes->empty()) {
        rescued.error =
            bytes.ok() ? MakeError(v1::INPUT_OUTPUT, StrCat("chunkserver ", replica.address,
                                                            " returned only part of the chunk"))
                       : bytes.status();
        break;
      }
      APPENDFS_RETURN_IF_ERROR(sink(bytes->view()));
      rescued.bytes += bytes->size();
    }
    if (rescued.bytes == rescued.length) break;
  }
  if (rescued.bytes == rescued.length) rescued.error = absl::OkStatus();
  return rescued;
}

absl::Status MakeNewDirectory(const std::string& path) {
  std::error_code error;
  std::filesystem::create_directories(path, error);
  const bool is_empty = !error && std::filesystem::is_empty(path, error);
  if (error) return ErrnoError("create", path, error.value());
  if (!is_empty)
    return MakeError(v1::ENTRY_EXISTS,
                     StrCat(PrintableName(path), ": is not empty: choose a new directory"));
  std::filesystem::permissions(path, std::filesystem::perms::owner_all, error);
  // The directory will contain the files of all users, so no other user may control it.
  return OpenTrustedDirectory(path, InvokingUser()).status();
}

}  // namespace appendfs::cli
