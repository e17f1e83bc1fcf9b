#include "master/chunks/chunk_manager.h"

#include "common/util/batching_executor.h"
#include "master/chunks/manager/chunk_manager_impl.h"

namespace appendfs {

absl::StatusOr<std::unique_ptr<ChunkManager>> ChunkManager::Create(
    const ChunkManagerOptions& options, MetaLog& log, const SessionTable& sessions,
    const Clock& clock, uint64_t incarnation, std::string cluster_uuid) {
  return ChunkManagerImpl::Create(
      options, log, sessions, clock, incarnation, std::move(cluster_uuid),
      {MakeServerClient(options.credentials), MakeBatchingExecutor(MakeThreadExecutor("chunks"))});
}

}  // namespace appendfs
