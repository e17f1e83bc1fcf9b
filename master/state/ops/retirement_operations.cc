// The operation that retires the hosts that have been stopped for long enough.

#include <vector>

#include "master/state/directory_policy.h"
#include "master/state/export_table.h"
#include "master/state/host_retirement.h"
#include "master/state/identity_table.h"
#include "master/state/ops/operation.h"

namespace appendfs {

absl::Status ApplyRetireHosts(const v1::RetireHostsOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_ASSIGN_OR_RETURN(uint64_t clock_ms, ReadHostClock(tables));
  PutNumber(tables, layout::kHostClockKey, clock_ms += request.passed_ms());
  if (request.hosts().empty()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const auto active, ReadActiveHosts(tables));
  APPENDFS_ASSIGN_OR_RETURN(
      IdentityRecords hosts,
      ReadIdentities(tables, std::vector(request.hosts().begin(), request.hosts().end())));
  bool has_retired = false;
  for (auto& [number, host] : hosts) {
    const RetirementStep step = NextRetirementStep(host, active.contains(number), clock_ms);
    if (step == RetirementStep::kBeginWait) host.set_stopped_at_ms(clock_ms);
    if (step == RetirementStep::kEndWait) host.clear_stopped_at_ms();
    if (step == RetirementStep::kRetire) {
      host.set_ended(true);
      host.set_retired(has_retired = true);
      APPENDFS_RETURN_IF_ERROR(
          ChangePolicy(tables, InodeId(host.export_().directory()),
                       [](v1::QuotaRecord& rules) { rules.set_host_has_left(true); }));
    }
    PutIdentity(tables, number, host);
  }
  if (!has_retired) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(ReleaseExports(tables));
  APPENDFS_RETURN_IF_ERROR(ForgetRevokedIdentities(tables, request.keep_revoked(), /*spared=*/0));
  // The chunkservers refuse the identity with all its grants. A new grant key, as after a
  // revocation, would make every other host fetch new grants whenever one retires.
  return RaiseStateNumber(tables);
}

}  // namespace appendfs
