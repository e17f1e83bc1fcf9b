#include "master/jobs/dedup_trimmer.h"

#include <string>
#include <utility>

#include "master/tables/layout.h"

namespace appendfs {

absl::StatusOr<JobStep> DedupTrimmer::Step() {
  JobStep step{.wait = std::exchange(pause_, {})};
  if (step.wait == Duration()) *step.op.emplace().mutable_forget_clients() = batch_;
  return step;
}

void DedupTrimmer::OnResult(const v1::MetaResult& result) {
  const bool was_of_files = batch_.dormant_from().empty();
  batch_.set_after(result.id());  // the last inode processed; 0 after all of them
  batch_.set_dormant_from(was_of_files && result.id() == 0 ? std::string(layout::kDormantPrefix)
                                                           : result.next_key());
  const bool is_complete = !was_of_files && batch_.dormant_from().empty();
  pause_ = is_complete ? std::chrono::hours(24) : kBatchPause;
}

}  // namespace appendfs
