#include "master/monitoring/spool_health.h"

#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/spool_text.h"
#include "master/base/problems.h"

namespace appendfs {

void AddSpoolProblems(v1::GetStatusResponse& status) {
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
}

}  // namespace appendfs
