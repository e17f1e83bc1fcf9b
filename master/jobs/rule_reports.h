#pragma once

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "master/state/directory_policy.h"
#include "master/state/paths.h"
#include "master/state/reads.h"
#include "master/state/rule_patterns.h"

namespace appendfs {

// What the last scan of each directory's rule has found. Thread-safe.
template <class Report>
class RuleReports {
 public:
  // Returns the previous report.
  Report Replace(const Report& report) {
    absl::MutexLock lock(&mutex_);
    return std::exchange(reports_[report.directory], report);
  }
  void Erase(InodeId directory) {
    absl::MutexLock lock(&mutex_);
    reports_.erase(directory);
  }
  Report Of(InodeId directory) const {
    absl::MutexLock lock(&mutex_);
    const auto found = reports_.find(directory);
    return found == reports_.end() ? Report() : found->second;
  }

 private:
  mutable absl::Mutex mutex_;
  std::map<InodeId, Report> reports_ ABSL_GUARDED_BY(mutex_);
};

// Describes the rule that applies to `path`, or all rules if it is empty.
template <class Rule, class Response>
absl::StatusOr<Response> DescribeRules(const KeyValueReader& tables, std::string_view path,
                                       const auto& describe) {
  std::vector<DirectoryRule<Rule>> rules;
  if (path.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(rules, AllRules<Rule>(tables));
  } else {
    APPENDFS_ASSIGN_OR_RETURN(const RuleTarget target, ResolveRuleTarget(tables, path));
    APPENDFS_ASSIGN_OR_RETURN(const InodeId directory,
                              target.pattern.empty() ? DirectoryAt(tables, path) : target.owner);
    APPENDFS_ASSIGN_OR_RETURN(auto nearest, NearestRule<Rule>(*target.tables, directory));
    if (nearest) rules.push_back(*std::move(nearest));
  }
  Response response;
  for (const DirectoryRule<Rule>& rule : rules) {
    APPENDFS_ASSIGN_OR_RETURN(*response.add_directories(), describe(tables, rule));
  }
  std::ranges::sort(*response.mutable_directories(),
                    [](const auto& a, const auto& b) { return a.path() < b.path(); });
  return response;
}

}  // namespace appendfs
