#include "master/base/problems.h"

#include <algorithm>
#include <utility>

namespace appendfs::problems {

v1::Problem Make(const Kind& kind, std::string text, ServerId server) {
  v1::Problem problem;
  problem.set_kind(std::string(kind.name));
  problem.set_severity(kind.severity);
  problem.set_server_id(server.value());
  problem.set_text(std::move(text));
  problem.set_command(std::string(kind.command));
  return problem;
}

void DeriveHealth(v1::GetStatusResponse& status) {
  v1::Problem::Severity worst = v1::Problem::SEVERITY_UNSPECIFIED;
  status.clear_reasons();
  for (const v1::Problem& problem : status.problems()) {
    worst = std::max(worst, problem.severity());
    status.add_reasons(problem.text());
  }
  status.set_health(worst == kCritical ? "critical" : worst == kDegraded ? "degraded" : "ok");
}

}  // namespace appendfs::problems
