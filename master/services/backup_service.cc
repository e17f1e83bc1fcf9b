#include <grpcpp/server_context.h>
#include <grpcpp/support/server_callback.h>

#include <algorithm>
#include <map>
#include <utility>

#include "common/executor.h"
#include "common/protocol.h"
#include "common/rpc/channel.h"
#include "common/rpc/peer.h"
#include "common/rpc/status.h"
#include "common/str_cat.h"
#include "master/archive/archiver.h"
#include "master/calls/lease_check.h"
#include "master/services/backup_sender.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "master/state/paths.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "master/tables/restore_keys.h"
#include "proto/backup.grpc.pb.h"
#include "proto/owners.grpc.pb.h"

namespace appendfs {
namespace {

using Context = grpc::CallbackServerContext;

constexpr int kMaxUnknownChunks = 10'000;  // maximum chunks in one ListUnknown response
constexpr Duration kServerTimeout = std::chrono::seconds(2);

// Adds to `unknown` the chunks on one server that were created after the backup and are missing
// from the tables. Cancelled together with the `caller` RPC.
absl::Status FindUnknown(const Context& caller, const v1::ServerInfo& server,
                         const std::shared_ptr<Credentials>& credentials,
                         const v1::RestoreRecord& restore, const KeyValueReader& tables,
                         std::map<uint64_t, v1::UnknownChunk>& unknown) {
  const auto stub = v1::ReplicaOwners::NewStub(
      MakeChannel(server.address(), credentials, v1::ROLE_SERVER, kLongChannelConnectTimeout));
  v1::ListOwnersRequest request;
  request.set_after(restore.unknown_from() - std::min<uint64_t>(restore.unknown_from(), 1));
  while (true) {
    const auto context = grpc::ClientContext::FromCallbackServerContext(caller);
    SetDeadline(*context, kServerTimeout);
    v1::ListOwnersResponse page;
    const grpc::Status listed = stub->List(context.get(), request, &page);
    if (!listed.ok()) return FromGrpc(listed, StrCat("chunkserver ", server.address()));
    for (const v1::ListOwnersResponse::Item& item : page.items()) {
      if (item.handle() >= restore.kept_below()) return absl::OkStatus();
      const std::string key = layout::IdKey(ChunkHandle(item.handle()));
      APPENDFS_ASSIGN_OR_RETURN(auto known, tables.Get(Table::kHandles, key));
      APPENDFS_ASSIGN_OR_RETURN(auto garbage, tables.Get(Table::kGarbage, key));
      if (known || garbage) continue;
      v1::UnknownChunk& chunk = unknown[item.handle()];
      chunk.set_handle(item.handle());
      // A damaged replica may not know its file.
      if (!item.damaged() || chunk.inode() == 0) {
        chunk.set_inode(item.inode());
        chunk.set_offset(item.base_offset());
      }
      chunk.set_damaged_replicas(chunk.damaged_replicas() + item.damaged());
      chunk.set_length(std::max(chunk.length(), item.length()));
      v1::ServerAddress& replica = *chunk.add_replicas();
      replica.set_server_id(server.server_id());
      replica.set_address(server.address());
    }
    if (page.items().empty()) return absl::OkStatus();
    request.set_after(page.items().rbegin()->handle());
  }
}

class BackupService final : public v1::Backup::CallbackService {
 public:
  explicit BackupService(const LeaderContext& leader_context)
      : context_(leader_context),
        sender_(leader_context.clock, *leader_context.events,
                [this](BackupSender::Use use) { return use(*context_.log.Snapshot()); }),
        inspector_(MakeThreadExecutor("restored")) {}

  grpc::ServerWriteReactor<v1::SaveBackupPiece>* Save(
      Context* context, const v1::SaveBackupRequest* request) override {
    return sender_.Send(context, *request);
  }

  grpc::ServerUnaryReactor* ListUnknown(Context* context, const v1::ListUnknownRequest* request,
                                        v1::ListUnknownResponse* response) override {
    return AnswerFrom(*inspector_, context, response, [this, context, request] {
      return CheckLeaderLease(context_, DoListUnknown(*context, *request));
    });
  }

 private:
  absl::StatusOr<v1::ListUnknownResponse> DoListUnknown(const Context& context,
                                                        const v1::ListUnknownRequest& request) {
    APPENDFS_RETURN_IF_ERROR(CheckProtocol(request.version(), "the client"));
    const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
    APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::RestoreRecord> restore,
                              GetRecord<v1::RestoreRecord>(*tables, Table::kMeta, kRestoredKey));
    v1::ListUnknownResponse response;
    if (!restore) return response;
    *response.mutable_restore() = *restore;
    if (restore->kept_below() == 0) return response;
    std::map<uint64_t, v1::UnknownChunk> unknown;
    const v1::ListServersResponse servers = context_.chunks.ListServers();
    for (const v1::ServerInfo& server : servers.servers()) {
      absl::Status found =
          FindUnknown(context, server, context_.credentials, *restore, *tables, unknown);
      if (context.IsCancelled()) return CancelledError();
      if (HasReason(found, v1::INPUT_OUTPUT)) return found;
      if (found.ok()) continue;
      v1::ServerAddress& unresponsive = *response.add_silent();
      unresponsive.set_server_id(server.server_id());
      unresponsive.set_address(server.address());
    }
    if (context_.archiver && request.after() == 0)
      if (auto objects = context_.archiver->CountOrphans(*restore))
        *response.mutable_objects() = *std::move(objects);
    response.set_chunk_count(unknown.size());
    absl::flat_hash_set<InodeId> files;
    for (auto& [handle, chunk] : unknown) {
      if (handle <= request.after()) continue;
      if (response.chunks_size() == kMaxUnknownChunks) break;
      files.insert(InodeId(chunk.inode()));
      *response.add_chunks() = std::move(chunk);
    }
    APPENDFS_ASSIGN_OR_RETURN(auto paths, FindPaths(*tables, files));
    for (v1::UnknownChunk& chunk : *response.mutable_chunks())
      if (auto path = paths.find(InodeId(chunk.inode())); path != paths.end())
        chunk.set_path(path->second);
    return response;
  }

  const LeaderContext context_;
  BackupSender sender_;
  // Declared last, because the executor's tasks use the other members.
  const std::unique_ptr<Executor> inspector_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeBackupService(const LeaderContext& leader_context) {
  return std::make_unique<BackupService>(leader_context);
}

}  // namespace appendfs
