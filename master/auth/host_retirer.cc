#include "master/auth/host_retirer.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "common/str_cat.h"
#include "common/util/units.h"
#include "master/auth/identity_lists.h"
#include "master/state/host_retirement.h"

namespace appendfs {
namespace {

// A failover or a restart delays a retirement by at most this much.
constexpr Duration kSaveHostClockEvery = std::chrono::minutes(1);
constexpr int kMaxHostsPerOperation = 100;
// Each examination reads those hosts and all sessions, and must take little of a core.
constexpr int kRetirerRestFactor = 500;

}  // namespace

void HostRetirer::Tick() {
  const Duration began = context_.clock.Monotonic();
  if (is_proposing_ || began < next_) return;
  const absl::Status examined = Examine();
  LOG_IF(WARNING, !examined.ok()) << "cannot look for hosts to retire: " << examined.message();
  if (is_proposing_) return;
  // The limit covers an examination that has waited for a CPU.
  next_ = began +
          std::min((context_.clock.Monotonic() - began) * kRetirerRestFactor, kSaveHostClockEvery);
}

absl::Status HostRetirer::Examine() {
  const std::vector<uint64_t> numbers = log_.index().retiring();
  if (numbers.empty()) return absl::OkStatus();
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  APPENDFS_ASSIGN_OR_RETURN(const IdentityRecords hosts, ReadIdentities(*tables, numbers));
  APPENDFS_ASSIGN_OR_RETURN(const auto active, ReadActiveHosts(*tables));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t clock_ms, ReadHostClock(*tables));
  const auto passed = std::chrono::duration_cast<std::chrono::milliseconds>(
      context_.clock.Monotonic() - counted_until_);
  v1::MetaOp op;
  v1::RetireHostsOp& request = *op.mutable_retire_hosts();
  request.set_passed_ms(static_cast<uint64_t>(passed.count()));
  request.set_keep_revoked(kKeepRevoked);
  bool is_waiting = false;
  for (const auto& [number, host] : hosts) {
    const RetirementStep step =
        NextRetirementStep(host, active.contains(number), clock_ms + request.passed_ms());
    if (step == RetirementStep::kWait)
      is_waiting = true;
    else if (step != RetirementStep::kNone && request.hosts_size() < kMaxHostsPerOperation)
      request.add_hosts(number);
  }
  if (request.hosts().empty() && !is_waiting) counted_until_ += passed;
  if (request.hosts().empty() && (!is_waiting || passed < kSaveHostClockEvery))
    return absl::OkStatus();
  counted_until_ += passed;
  is_proposing_ = true;
  log_.Propose(op, [this, request](const absl::StatusOr<v1::MetaResult>& result) {
    is_proposing_ = false;
    LOG_IF(WARNING, !result.ok()) << "cannot retire hosts: " << result.status().message();
    if (result.ok()) ReportRetired(request);
  });
  return absl::OkStatus();
}

void HostRetirer::ReportRetired(const v1::RetireHostsOp& applied) {
  const std::vector numbers(applied.hosts().begin(), applied.hosts().end());
  const IdentityRecords hosts =
      ReadIdentities(*log_.Snapshot(), numbers).value_or(IdentityRecords());
  for (const auto& [number, host] : hosts)
    if (host.retired())
      log_.EmitEvent("identity-ended", StrCat(DescribeIdentity(number, host),
                                              " was retired, because it was stopped for ",
                                              DurationToString(host.retire_after_ms())));
}

}  // namespace appendfs
