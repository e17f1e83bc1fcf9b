#include "fuse/kernel/current_call.h"

#include <utility>

namespace appendfs::fuse {
namespace {

thread_local const std::shared_ptr<Call>* of_this_thread = nullptr;

}  // namespace

Call::~Call() { calls->End(*this); }

absl::Status AbortedByOperator() {
  // Use EIO: programs retry after EINTR and would block again.
  return WithErrnoOf(v1::INPUT_OUTPUT,
                     MakeError(v1::INTERRUPTED, "aborted by an operator (appendfs abort)"));
}

std::shared_ptr<Call> CallTracker::Begin(CallKind kind, InodeId inode, pid_t caller) {
  stats_.Begin(kind);
  const Duration now = Now();
  absl::MutexLock lock(&mutex_);
  auto call = std::make_shared<Call>(shared_from_this(), next_++, kind, inode, caller, now);
  in_flight_[call->id] = call;
  return call;
}

void CallTracker::End(const Call& call) {
  stats_.End(call.kind, Now() - call.begun);
  absl::MutexLock lock(&mutex_);
  in_flight_.erase(call.id);
}

std::shared_ptr<Call> CallTracker::Find(uint64_t id) const {
  absl::MutexLock lock(&mutex_);
  auto found = in_flight_.find(id);
  return found == in_flight_.end() ? nullptr : found->second.lock();
}

std::vector<std::shared_ptr<Call>> CallTracker::InFlight() const {
  std::vector<std::shared_ptr<Call>> calls;
  absl::MutexLock lock(&mutex_);
  for (const auto& [id, weak] : in_flight_)
    if (std::shared_ptr<Call> call = weak.lock()) calls.push_back(std::move(call));
  return calls;
}

size_t CallTracker::Interrupt(const absl::Status& why, Which which) {
  size_t count = 0;
  for (const std::shared_ptr<Call>& call : InFlight()) {
    if (which == Which::kOnThread && !call->on_thread) continue;
    call->interruption.Fire(why);
    ++count;
  }
  return count;
}

CallScope::CallScope(std::shared_ptr<Call> call)
    : call_(std::move(call)), interruption_(&call_->interruption) {
  of_this_thread = &call_;
}

CallScope::~CallScope() {
  call_->on_thread = false;
  of_this_thread = nullptr;
}

std::shared_ptr<Call> CallScope::Current() {
  return of_this_thread == nullptr ? nullptr : *of_this_thread;
}

}  // namespace appendfs::fuse
