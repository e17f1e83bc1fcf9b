#pragma once

#include <memory>
#include <utility>

#include "cli/support/access.h"
#include "cli/support/context.h"
#include "cli/support/paths.h"
#include "common/rule_pattern.h"

namespace appendfs::cli {

// Removes the rules of the directories that the user may not look up, because the master lists the
// paths of all rules. `rules` is a repeated field of messages with a `path`.
template <class Rules>
absl::Status KeepVisibleRules(const Context& context, Rules& rules) {
  if (rules.empty()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const bool sees_all, MaySeeAllNames(context));
  if (sees_all) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<Client> client, context.Connect());
  Rules visible;
  for (auto& rule : rules) {
    const auto pattern = ParseRulePattern(rule.path());
    const absl::Status found =
        FollowWithoutSize(*client, pattern ? pattern->top : rule.path()).status();
    if (IsTransient(found)) return found;
    if (found.ok()) *visible.Add() = std::move(rule);
  }
  rules = std::move(visible);
  return absl::OkStatus();
}

}  // namespace appendfs::cli
