#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "common/executor.h"
#include "master/base/revocable.h"
#include "master/chunks/chunk_manager.h"
#include "master/jobs/leader_job.h"
#include "master/sessions/open_inodes.h"
#include "master/tables/meta_log.h"

namespace appendfs {

// What the leader must know before a job may run. Each level includes the previous one.
enum class JobGate {
  kLeading,    // nothing: the job only continues what the metadata has recorded
  kMayRotate,  // no rollback is suspected, and all clients have reported their open files
  kMayRemove,  // see MayChooseFilesToDelete
};

// Returns false in safe mode, and without a live chunkserver to confirm that the metadata is
// current.
inline bool MayChooseFilesToDelete(const ClusterSpace& space) {
  return space.is_reclaiming && space.total_bytes != 0;
}

// Runs jobs in turns on one executor. It checks their gates, logs their operations, and passes the
// effects on: garbage to the chunk manager, and invalidations to the clients. The jobs must outlive
// it, and the log must be stopped before it is destroyed. Thread-safe.
class JobRunner {
 public:
  struct Context {
    MetaLog& log;
    ChunkManager& chunks;
    const OpenInodes& open_inodes;
    const Clock& clock;
    // These two are only needed for jobs that remove names or rotate files, and must not block.
    std::function<void(const std::vector<InodeId>&)> invalidate;
    std::function<void(const v1::RotateOp&, std::function<void()> done)> rotate;
  };
  struct Entry {
    std::string_view name;
    LeaderJob& job;
    JobGate gate = JobGate::kLeading;
  };
  JobRunner(Context context, std::vector<Entry> jobs, std::unique_ptr<Executor> executor);
  ~JobRunner() { running_->Revoke(); }

 private:
  bool IsOpen(JobGate gate) const;
  void Run(const Entry& entry);
  void RunAfter(const Entry& entry, Duration wait, std::optional<v1::MetaResult> result = {});
  void Propose(const Entry& entry, v1::MetaOp op, Duration wait);
  void Rotate(const Entry& entry, const JobStep& step);
  void PassOnEffects(const v1::ExpireOp& expire, const v1::MetaResult& result);

  const Context context_;
  const std::vector<Entry> jobs_;
  // The chunk manager may complete a rotation after this object is destroyed.
  const std::shared_ptr<Revocable<JobRunner>> running_ = std::make_shared<Revocable<JobRunner>>();
  // Declared last because its tasks use the other members.
  const std::unique_ptr<Executor> executor_;
};

}  // namespace appendfs
