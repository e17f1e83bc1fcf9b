#include "cli/admin/next_command.h"

#include "common/str_cat.h"

namespace appendfs::cli {

std::vector<v1::Problem> ProblemsOf(const v1::GetStatusResponse& status, std::string_view typed) {
  std::vector<v1::Problem> problems(status.problems().begin(), status.problems().end());
  for (v1::Problem& problem : problems) {
    // The master's local socket serves only the admin commands.
    const bool applies = typed != " --local" || problem.command().starts_with("admin ");
    problem.set_command(StrCat("appendfs ", problem.command(), applies ? typed : ""));
  }
  return problems;
}

}  // namespace appendfs::cli
