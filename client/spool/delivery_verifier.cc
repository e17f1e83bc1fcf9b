#include "client/spool/delivery_verifier.h"

#include <algorithm>
#include <utility>

#include "client/spool/run_in_parallel.h"

namespace appendfs {
namespace {

// The timeout of one round of verification. It also bounds how long an unmount waits for the
// verifier's thread.
constexpr Duration kVerifyTimeout = std::chrono::seconds(2);
constexpr Duration kVerifyRetry = std::chrono::milliseconds(100);
constexpr Duration kNameValidity = std::chrono::milliseconds(250);

}  // namespace

DeliveryVerifier::DeliveryVerifier(MasterClient& master, const Clock& clock, Executor& thread,
                                   Spool& spool, SpoolSession& session,
                                   std::function<void()> check_session, size_t parallel)
    : master_(master),
      clock_(clock),
      thread_(thread),
      spool_(spool),
      session_(session),
      check_session_(std::move(check_session)),
      parallel_(parallel) {}

void DeliveryVerifier::Add(InodeId inode, Delivery delivery) {
  absl::MutexLock lock(&mutex_);
  pending_[inode].push_back(std::move(delivery));
  Schedule(Duration::zero());
}

void DeliveryVerifier::CheckName(InodeId inode) {
  absl::MutexLock lock(&mutex_);
  pending_.try_emplace(inode);
  Schedule(Duration::zero());
}

std::optional<bool> DeliveryVerifier::HasName(InodeId inode) {
  absl::MutexLock lock(&mutex_);
  const NameCheck& last = names_[inode];
  if (clock_.Monotonic() < last.valid_until) return last.has_name;
  pending_.try_emplace(inode);
  Schedule(Duration::zero());
  return last.has_name ? std::optional(true) : std::nullopt;
}

void DeliveryVerifier::Stop() {
  absl::MutexLock lock(&mutex_);
  stopped_ = true;
}

void DeliveryVerifier::Schedule(Duration delay) {
  if (stopped_ || std::exchange(scheduled_, true)) return;
  if (delay == Duration::zero()) return thread_.Post([this] { Run(); });
  thread_.PostAfter(delay, [this] { Run(); });
}

void DeliveryVerifier::Run() {
  const bool all = VerifyPending(clock_.Monotonic() + kVerifyTimeout);
  absl::MutexLock lock(&mutex_);
  scheduled_ = false;
  if (!pending_.empty()) Schedule(all ? Duration::zero() : kVerifyRetry);
}

bool DeliveryVerifier::VerifyPending(Duration deadline) {
  std::map<InodeId, std::vector<Delivery>> files;
  {
    absl::MutexLock lock(&mutex_);
    files.swap(pending_);
  }
  bool all = true;
  absl::Status error;
  // Continue where the last round ran out of time, or busy logs would starve those after them.
  auto next = files.lower_bound(std::exchange(first_skipped_, {}));
  std::vector<decltype(next)> order;
  for (; order.size() < files.size(); order.push_back(next++))
    if (next == files.end()) next = files.begin();
  std::vector<absl::Status> results(order.size());
  bool has_time = true;
  for (size_t at = 0; at < order.size(); ++at) {
    if (at % parallel_ == 0) {
      has_time = clock_.Monotonic() < deadline;
      RunInParallel(has_time ? std::min(parallel_, order.size() - at) : 0, [&](size_t i) {
        results[at + i] = Verify(order[at + i]->first, order[at + i]->second, deadline);
      });
    }
    auto& [inode, deliveries] = *order[at];
    if (!has_time && !first_skipped_) first_skipped_ = inode;
    const absl::Status& verified = results[at];
    if (!deliveries.empty()) error.Update(verified);
    if (has_time && verified.ok()) {
      for (const Delivery& one : deliveries)
        spool_.Done(inode, one.sequence, one.bytes, one.outcome);
      continue;
    }
    if (deliveries.empty()) continue;  // the appender repeats CheckName
    all = false;
    absl::MutexLock lock(&mutex_);
    std::vector<Delivery>& newer = pending_[inode];
    newer.insert(newer.begin(), deliveries.begin(), deliveries.end());
  }
  absl::MutexLock lock(&mutex_);
  last_error_ = std::move(error);
  return all;
}

absl::Status DeliveryVerifier::last_error() const {
  absl::MutexLock lock(&mutex_);
  return last_error_;
}

absl::Status DeliveryVerifier::Verify(InodeId inode, std::vector<Delivery>& deliveries,
                                      Duration deadline) {
  for (Delivery& one : deliveries) {
    if (HasReason(one.outcome, v1::SEQUENCE_FORGOTTEN)) {
      APPENDFS_ASSIGN_OR_RETURN(const bool delivered,
                                one.unproven ? session_.IsDelivered(one.sequence, deadline) : true);
      one.outcome = delivered
                        ? absl::OkStatus()
                        : MakeError(v1::INVALID,
                                    "another writer has used the spool's client id, as after "
                                    "cloning a running machine, and the records may be missing");
    }
    if (!HasReason(one.outcome, v1::INVALID)) continue;
    session_.OnConflict(one.sequence);
    check_session_();
  }
  const auto is_appended = [](const Delivery& one) { return one.outcome.ok(); };
  if (!deliveries.empty() && std::ranges::none_of(deliveries, is_appended)) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const bool has_name, AskForName(inode, deadline));
  if (absl::MutexLock lock(&mutex_); names_.Find(inode) != nullptr)
    names_[inode] = {has_name, clock_.Monotonic() + kNameValidity};
  return has_name ? absl::OkStatus() : VerifyRemoved(inode, deliveries);
}

absl::Status DeliveryVerifier::VerifyRemoved(InodeId inode, std::vector<Delivery>& deliveries) {
  // The master shows a removal to other requests before it responds to the removal itself.
  const OwnRemoval own = spool_.OwnRemovalOf(inode);
  if (own.in_flight > 0)
    return MakeError(v1::NOT_READY, "the master has not yet confirmed the removal of a file");
  const absl::Status removed =
      MakeError(v1::NO_ENTRY, "the file was removed while its records were in the spool");
  bool may_abandon = deliveries.empty();
  for (Delivery& one : deliveries) {
    if (one.outcome.ok() && one.sequence > own.through) {
      one.outcome = removed;
      may_abandon = true;
    }
  }
  if (may_abandon) spool_.OnUnlinked(inode, removed);
  return absl::OkStatus();
}

absl::StatusOr<bool> DeliveryVerifier::AskForName(InodeId inode, Duration deadline) {
  v1::GetAttributesRequest request;
  request.set_client_id(session_.id().value());
  request.set_inode(inode.value());
  request.set_of_log(true);
  const absl::StatusOr<v1::Entry> entry = master_.Call(request, deadline);
  if (HasReason(entry.status(), v1::NO_ENTRY)) return false;
  if (HasReason(entry.status(), v1::SESSION_EXPIRED)) check_session_();
  APPENDFS_RETURN_IF_ERROR(entry.status());
  return entry->attributes().nlink() > 0;
}

}  // namespace appendfs
