#include "master/jobs/dedup_trimmer.h"
#include "master/tables/layout.h"

#include <glog/logging.h>

#include <utility>

namespace appendfs {
namespace {

constexpr Duration kStepInterval = std::chrono::seconds(1);
constexpr Duration kScanInterval = std::chrono::hours(24);

}  // namespace

DedupTrimmer::DedupTrimmer(MetaLog& log, const Clock& clock, std::unique_ptr<Executor> executor)
    : log_(log), clock_(clock), executor_(std::move(executor)) {
  executor_->PostAfter(kStepInterval, [this, &work = *executor_] { Step({}, work); });
}

void DedupTrimmer::Step(const v1::ForgetClientsOp& batch, Executor& executor) {
  v1::MetaOp op;
  op.set_now_ns(clock_.WallNanos());
  *op.mutable_forget_clients() = batch;
  log_.Propose(std::move(op), [this, &executor, is_of_files = batch.dormant_from().empty()](
                                  const absl::StatusOr<v1::MetaResult>& result) {
    if (!result.ok()) return;  // the metadata log has failed, which stops the master
    if (result->has_error())
      LOG(ERROR) << "cannot remove ended sessions from the deduplication tables: "
                 << result->error().message();
    v1::ForgetClientsOp next;
    next.set_after(result->id());  // the last inode processed; 0 after all of them
    next.set_dormant_from(is_of_files && next.after() == 0 ? std::string(layout::kDormantPrefix)
                                                           : result->next_key());
    const bool is_complete = !is_of_files && next.dormant_from().empty();
    executor.PostAfter(is_complete ? kScanInterval : kStepInterval,
                       [this, next, &executor] { Step(next, executor); });
  });
}

}  // namespace appendfs
