#include "master/jobs/job_runner.h"

#include <glog/logging.h>

#include <algorithm>
#include <atomic>
#include <utility>

namespace appendfs {
namespace {

constexpr Duration kJobRetry = std::chrono::milliseconds(500);
constexpr Duration kJobRetryAfterDamage = std::chrono::seconds(10);

}  // namespace

JobRunner::JobRunner(Context context, std::vector<Entry> jobs, std::unique_ptr<Executor> executor)
    : context_(std::move(context)), jobs_(std::move(jobs)), executor_(std::move(executor)) {
  running_->Publish(*this);
  for (const Entry& entry : jobs_) RunAfter(entry, {});
}

bool JobRunner::IsOpen(JobGate gate) const {
  if (gate == JobGate::kLeading) return true;
  return context_.open_inodes.IsComplete() && context_.chunks.CheckMetadataIsCurrent().ok() &&
         (gate == JobGate::kMayRotate || MayChooseFilesToDelete(context_.chunks.space()));
}

void JobRunner::RunAfter(const Entry& entry, Duration wait, std::optional<v1::MetaResult> result) {
  executor_->PostAfter(wait, [this, &entry, result = std::move(result)] {
    const auto is_running = running_->Acquire();
    if (!is_running) return;
    if (result) entry.job.OnResult(*result);
    Run(entry);
  });
}

void JobRunner::Run(const Entry& entry) {
  absl::StatusOr<JobStep> step = JobStep{.wait = kJobRetry};
  if (IsOpen(entry.gate))
    step = entry.job.Step();
  else if (const absl::Status suspended = entry.job.Suspend(); !suspended.ok())
    step = suspended;
  if (!step.ok()) {
    LOG(ERROR) << entry.name << " cannot read the metadata: " << step.status().message();
    return RunAfter(entry, kJobRetryAfterDamage);
  }
  if (step->op) return Propose(entry, *std::move(step->op), step->wait);
  if (!step->rotations.empty()) return Rotate(entry, *step);
  RunAfter(entry, step->wait);
}

void JobRunner::Propose(const Entry& entry, v1::MetaOp op, Duration wait) {
  auto done = [this, &entry, wait, expire = op.expire()](absl::StatusOr<v1::MetaResult> result) {
    if (!result.ok()) return;  // the log has failed or is deposed, which ends all jobs
    const bool is_refused = result->has_error();
    LOG_IF(WARNING, is_refused) << entry.name << " will try again: " << result->error().message();
    PassOnEffects(expire, *result);
    RunAfter(entry, is_refused ? std::max(wait, kJobRetry) : wait, *std::move(result));
  };
  context_.log.Propose(std::move(op), std::move(done));
}

void JobRunner::PassOnEffects(const v1::ExpireOp& expire, const v1::MetaResult& result) {
  if (!result.garbage().empty())
    context_.chunks.AddGarbage(
        std::vector<ChunkHandle>(result.garbage().begin(), result.garbage().end()));
  std::vector<InodeId> changed;
  for (const uint32_t index : result.expired().removed()) {
    const v1::ExpireOp::File& file = expire.files(static_cast<int>(index));
    if (std::ranges::count(changed, InodeId(file.parent())) == 0)
      changed.emplace_back(file.parent());
    changed.emplace_back(file.inode());
  }
  if (!changed.empty()) context_.invalidate(changed);
}

void JobRunner::Rotate(const Entry& entry, const JobStep& step) {
  const auto pending = std::make_shared<std::atomic<size_t>>(step.rotations.size());
  for (const v1::RotateOp& op : step.rotations)
    context_.rotate(op, [running = running_, &entry, pending, wait = step.wait] {
      if (--*pending != 0) return;
      if (const auto runner = running->Acquire()) runner->RunAfter(entry, wait);
    });
}

}  // namespace appendfs
