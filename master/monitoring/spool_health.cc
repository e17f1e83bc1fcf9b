#include "master/monitoring/spool_health.h"

#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/spool_text.h"
#include "master/base/problems.h"
#include "master/state/dormant_entries.h"

namespace appendfs {

void AddSpoolProblems(const KeyValueReader& tables, v1::GetStatusResponse& status) {
  const v1::SpoolStatus& spools = status.spools();
  if (spools.stuck() != 0)
    problems::Add(status, problems::kSpoolsStuck,
                  StrCat(Counted(spools.stuck(), "spool"), " cannot deliver records in time, on ",
                         SpoolHostsText(spools.stuck_hosts(), spools.stuck()),
                         ": on these hosts, appendfs mount-stats shows the cause"));
  if (spools.silent() != 0)
    problems::Add(status, problems::kSpoolsSilent,
                  StrCat(Counted(spools.silent(), "spool has", "spools have"),
                         " stopped reporting, and lines may be missing from ",
                         SpoolHostsText(spools.silent_hosts(), spools.silent()),
                         ": bring the hosts back or, if they are gone, run 'appendfs admin "
                         "sessions dismiss --all'"));
  // Without the setting, each of them stays in every later chunk of the logs that it wrote.
  constexpr uint64_t kManyLostSpools = 200;
  const uint64_t lost = spools.silent() + spools.dismissed();
  if (lost >= kManyLostSpools && !AllowsDormantEntries(tables).value_or(true))
    problems::Add(status, problems::kDormantSpoolsOff,
                  StrCat("the spools of ", lost,
                         " lost hosts slow down their logs: unless you may downgrade the masters, "
                         "run 'appendfs admin config set dormant-spools on'"));
}

}  // namespace appendfs
