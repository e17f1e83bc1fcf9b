#include "cli/admin/next_command.h"

#include <algorithm>

#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

struct Step {
  std::string_view phrase;  // a substring of the health problem's text
  std::string_view command;
  std::string_view older_phrase = {};  // the wording of older masters, if it differs

  bool Matches(std::string_view reason) const {
    return reason.find(phrase) != reason.npos ||
           (!older_phrase.empty() && reason.find(older_phrase) != reason.npos);
  }
};

// The texts of releases up to 0.2.0, which do not send the command. The first matching phrase wins.
constexpr Step kSteps[] = {
    {"expiry of /", "expire"},
    {"is not being archived", "archive status"},
    {"the archive cannot ", "archive status"},
    {" is older than the cluster", "admin events --kind metadata-rolled-back"},
    {"new files cannot be written", "admin servers", "nothing can be appended to new files"},
    {" masters are left", "admin masters"},
    {"'appendfs admin masters remove", "admin masters"},
    {" is down for maintenance", "admin servers", "is away, in maintenance"},
    {" is starting, ", "admin servers"},
    {" has no identity in this closed cluster", "admin identities"},
    {" is down: ", "admin events --kind server-lost", " is away: "},
    {" is not used: ", "admin disks"},
    {" is unreachable from the master", "admin events --kind server-unreachable",
     "cannot be reached from the master"},
    {" is slow, and is not used as a primary", "admin events --kind server-slow"},
    {"has no free space for another chunk", "admin disks", "has no room for another chunk"},
    {"a copy of chunkserver ", "admin events --kind server-cloned"},
    {"safe mode: ", "admin safe-mode"},
    {" are needed for full replication", "admin servers", " alive, 3 are wanted"},
    {"(no live replica)", "admin fsck", " no live replica"},
    {" one good replica left", "admin repair"},
    {"(fewer than 3 good replicas)", "admin repair", " fewer than 3 good replicas"},
    {" being recovered", "admin events -n 20"},
    {"waiting for unreachable chunkservers", "admin events --kind recovery-stuck",
     "chunkservers that do not answer"},
    {" span more failure domains", "admin repair", " in more failure domains"},
    {" damaged: ", "admin scrub"},
    {"this cluster is new and empty", "admin events --kind server-refused"},
    {"the disk of master ", "admin masters"},
    {"the master's disk is full", "admin events --kind master-disk-full"},
    {"restored from a backup", "admin restored"},
};
constexpr std::string_view kAnyReason = "admin events -n 20";

// The master's local socket serves only the admin commands.
std::string WithClusterOption(std::string_view command, std::string_view typed) {
  const bool applies = typed != " --local" || command.starts_with("admin ");
  return StrCat("appendfs ", command, applies ? typed : "");
}

}  // namespace

std::string NextCommand(std::string_view reason, std::string_view typed) {
  const auto* const step =
      std::ranges::find_if(kSteps, [reason](const Step& one) { return one.Matches(reason); });
  return WithClusterOption(step == std::end(kSteps) ? kAnyReason : step->command, typed);
}

std::vector<v1::Problem> ProblemsOf(const v1::GetStatusResponse& status, std::string_view typed) {
  std::vector<v1::Problem> problems(status.problems().begin(), status.problems().end());
  for (v1::Problem& problem : problems)
    problem.set_command(WithClusterOption(problem.command(), typed));
  if (!problems.empty()) return problems;
  for (const std::string& reason : status.reasons()) {
    v1::Problem& problem = problems.emplace_back();
    problem.set_kind("unknown");
    problem.set_text(reason);
    problem.set_command(NextCommand(reason, typed));
  }
  return problems;
}

}  // namespace appendfs::cli
