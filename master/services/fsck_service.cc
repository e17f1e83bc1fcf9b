#include <algorithm>
#include <optional>
#include <utility>

#include "common/executor.h"
#include "common/protocol.h"
#include "common/str_cat.h"
#include "master/calls/lease_check.h"
#include "master/services/reply.h"
#include "master/services/services.h"
#include "master/state/reads.h"
#include "master/state/tree_walk.h"
#include "master/tables/records.h"
#include "proto/fsck.grpc.pb.h"

namespace appendfs {
namespace {

using Context = grpc::CallbackServerContext;
using Reactor = grpc::ServerUnaryReactor;

constexpr size_t kChunksPerPage = 1000;
constexpr size_t kNamesPerPage = 20'000;
constexpr int kMaxInspections = 3;

// A result page under construction: the files, and all their chunks in one list.
struct FsckPage {
  v1::CheckTreeResponse response;
  std::vector<v1::Chunk> chunks;
  std::vector<int> files;  // for each chunk, the index of its file
  size_t names = 0;
  bool full() const { return chunks.size() >= kChunksPerPage || names >= kNamesPerPage; }
};

bool IsAvailable(const v1::ReplicaInfo& replica) {
  return replica.reachable() && !replica.damaged() && !replica.missing();
}

class FsckService final : public v1::Fsck::CallbackService {
 public:
  explicit FsckService(const LeaderContext& leader_context)
      : context_(leader_context), inspector_(MakeThreadExecutor("fsck")) {}

  Reactor* CheckTree(Context* context, const v1::CheckTreeRequest* request,
                     v1::CheckTreeResponse* response) override {
    return AnswerFrom(*inspector_, context, response, [this, context, request] {
      return CheckLeaderLease(context_, DoCheckTree(*context, *request));
    });
  }

 private:
  absl::StatusOr<v1::CheckTreeResponse> DoCheckTree(const Context& context,
                                                    const v1::CheckTreeRequest& request) {
    APPENDFS_RETURN_IF_ERROR(CheckProtocol(request.version(), "the client"));
    FsckPage page;
    APPENDFS_RETURN_IF_ERROR(ReadNames(request, page));
    std::vector<v1::ChunkInfo> infos = context_.chunks.InspectChunks(page.chunks);
    for (int inspections = 1;
         inspections < kMaxInspections && !context.IsCancelled() && Reinspect(infos);
         ++inspections) {
    }
    for (size_t i = 0; i < infos.size(); ++i) {
      if (infos[i].chunk().handle() == 0) continue;  // the chunk was removed after the scan
      infos[i].mutable_chunk()->clear_replicas();
      *page.response.mutable_files(page.files[i])->add_chunks() = std::move(infos[i]);
    }
    return std::move(page.response);
  }

  absl::Status ReadNames(const v1::CheckTreeRequest& request, FsckPage& page) {
    const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
    APPENDFS_ASSIGN_OR_RETURN(const InodeId root, ResolvePath(*tables, request.path()));
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetInode(*tables, root));
    std::string top = request.path();
    while (top.ends_with('/')) top.pop_back();

    absl::Status status;
    auto visit = [&](const TreeEntry& entry, uint32_t from_chunk) {
      status = Visit(*tables, top, entry, from_chunk, page);
      return status.ok() && !page.response.has_next();
    };
    const std::vector<std::string> after(request.after().names().begin(),
                                         request.after().names().end());
    // Handle the rest of a file that did not fit into the previous page, or a path that is a single
    // file.
    if (request.after().chunks() > 0 || record.attributes().type() != v1::DIRECTORY) {
      std::string path = top;
      for (const std::string& name : after) path += StrCat("/", name);
      const absl::StatusOr<InodeId> inode = ResolvePath(*tables, path);
      if (inode.ok()) {
        APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInode(*tables, *inode));
        const bool more =
            visit({after, *inode, file.attributes().type()}, request.after().chunks());
        if (!more) return status;
      }
    }
    if (record.attributes().type() != v1::DIRECTORY) return status;
    APPENDFS_RETURN_IF_ERROR(
        WalkTree(*tables, root, after, [&](const TreeEntry& entry) { return visit(entry, 0); }));
    return status;
  }

  // Adds an entry to the page. If the page is full, sets the position at which the next page
  // starts.
  absl::Status Visit(const KeyValueReader& tables, const std::string& top, const TreeEntry& entry,
                     uint32_t from_chunk, FsckPage& page) {
    ++page.names;
    uint32_t chunks = 0;  // if the file continues on the next page, its next chunk index
    if (entry.type == v1::DIRECTORY) {
      page.response.set_directories(page.response.directories() + 1);
    } else if (entry.type == v1::REGULAR) {
      v1::TreeFile& file = *page.response.add_files();
      file.set_path(top);
      for (const std::string& name : entry.names) file.mutable_path()->append(StrCat("/", name));
      file.set_inode(entry.inode.value());
      APPENDFS_RETURN_IF_ERROR(
          ScanChunksOf(tables, entry.inode, from_chunk, [&](v1::ChunkRecord& chunk) {
            if (page.chunks.size() >= kChunksPerPage) {
              chunks = chunk.chunk().index();
              return false;
            }
            page.files.push_back(page.response.files_size() - 1);
            page.chunks.push_back(std::move(*chunk.mutable_chunk()));
            return true;
          }));
    }
    // The requested path is a single file, now complete.
    const bool was_all = entry.names.empty() && chunks == 0;
    if (!page.full() || was_all) return absl::OkStatus();
    v1::TreePosition& next = *page.response.mutable_next();
    for (const std::string& name : entry.names) next.add_names(name);
    next.set_chunks(chunks);
    return absl::OkStatus();
  }

  // Rereads and inspects again the chunks that seem to have no replica, because files may be
  // removed and chunks sealed while the servers are being queried. Returns false if there are no
  // such chunks.
  bool Reinspect(std::vector<v1::ChunkInfo>& infos) {
    std::vector<size_t> unavailable;
    std::vector<v1::Chunk> chunks;
    const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
    for (size_t i = 0; i < infos.size(); ++i) {
      const uint64_t handle = infos[i].chunk().handle();
      if (handle == 0 ||
          std::any_of(infos[i].replicas().begin(), infos[i].replicas().end(), IsAvailable))
        continue;
      absl::StatusOr<std::optional<v1::ChunkRecord>> now = GetChunk(*tables, ChunkHandle(handle));
      if (!now.ok()) continue;
      if (!now->has_value()) {
        infos[i].Clear();
        continue;
      }
      unavailable.push_back(i);
      chunks.push_back(std::move(*(*now)->mutable_chunk()));
    }
    if (unavailable.empty()) return false;
    std::vector<v1::ChunkInfo> again = context_.chunks.InspectChunks(chunks);
    for (size_t i = 0; i < unavailable.size(); ++i) infos[unavailable[i]] = std::move(again[i]);
    return true;
  }

  const LeaderContext context_;
  // Declared last, because the executor's tasks use the other members.
  const std::unique_ptr<Executor> inspector_;
};

}  // namespace

std::unique_ptr<grpc::Service> MakeFsckService(const LeaderContext& leader_context) {
  return std::make_unique<FsckService>(leader_context);
}

}  // namespace appendfs
