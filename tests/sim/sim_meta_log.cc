#include "tests/sim/sim_meta_log.h"

#include <utility>

#include "master/tables/layout.h"

namespace appendfs::sim {

void SimMetaLog::Propose(v1::MetaOp op, Done done) {
  Stamp(op, clock_);
  queue_.push_back({std::move(op), std::move(done), {}});
  if (!std::exchange(busy_, true)) After({}, &SimMetaLog::Begin);
}

void SimMetaLog::After(Duration delay, void (SimMetaLog::*what)()) {
  kernel_.After(delay, &host_, [this, alive = std::weak_ptr<bool>(alive_), what] {
    if (!alive.expired()) (this->*what)();
  });
}

absl::StatusOr<v1::MetaResult> SimMetaLog::ApplyNow(v1::MetaOp op) {
  Stamp(op, clock_);
  std::vector<Proposal> group;
  group.push_back({std::move(op), nullptr, {}});
  APPENDFS_RETURN_IF_ERROR(Apply(group));
  APPENDFS_RETURN_IF_ERROR(tables_.Commit(*changes_));
  gate_.Committed();
  return group.front().result;
}

void SimMetaLog::Begin() {
  group_ = std::exchange(queue_, {});
  const uint64_t before = index_;
  if (absl::Status status = Apply(group_); !status.ok())
    return kernel_.Fail(StrCat("the master's log: ", status.message()));
  std::vector<v1::MetaOp> operations;
  for (Proposal& proposal : group_)
    if (!proposal.result.has_error()) operations.push_back(std::move(proposal.op));
  committer_.Commit(index_ == before ? nullptr : changes_, std::move(operations),
                    [this, alive = std::weak_ptr<bool>(alive_)] {
                      if (!alive.expired()) OnCommitted();
                    });
}

absl::Status SimMetaLog::Apply(std::vector<Proposal>& group) {
  changes_ = std::make_shared<Overlay>(&tables_);
  for (Proposal& proposal : group) {
    APPENDFS_RETURN_IF_ERROR(gate_.Prepare(proposal.op, *changes_));
    const uint64_t before = changes_->changes_made();
    APPENDFS_ASSIGN_OR_RETURN(proposal.result, machine_.Apply(proposal.op, *changes_));
    if (changes_->changes_made() != before) ++index_;
    proposal.result.set_index(index_);
    gate_.Applied(proposal.op, proposal.result);
  }
  changes_->Put(Table::kMeta, layout::kAppliedIndexKey, layout::EncodeNumber(index_));
  return absl::OkStatus();
}

void SimMetaLog::OnCommitted() {
  gate_.Committed();
  // Leave a window in which the group is durable but not yet acknowledged.
  After(kernel_.Between(Duration{}, microseconds(100)), &SimMetaLog::Answer);
}

void SimMetaLog::Answer() {
  std::vector<Proposal> group = std::exchange(group_, {});
  for (Proposal& proposal : group) std::move(proposal.done)(std::move(proposal.result));
  busy_ = false;
  if (!queue_.empty() && !std::exchange(busy_, true)) After({}, &SimMetaLog::Begin);
}

}  // namespace appendfs::sim
