#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Patterns such as /hosts/*/auth, which give rules to a service on all hosts.
//
// A pattern is a directory inode with the name "*/auth" and the parent /hosts, but without an entry
// there. Instead the policy of /hosts, its top, lists it. So its rules are stored, listed and
// scheduled once, like those of any directory. For expiry and rotation, it stands between each
// matching directory and that directory's parent. It exists only while it has a rule.

inline bool IsPattern(const v1::InodeRecord& directory) {
  return directory.name().starts_with("*/");
}

// Returns the pattern that `top`, a policy, has for `name`, or no id.
InodeId FindPattern(const v1::QuotaRecord& top, std::string_view name);
// Returns the pattern that a directory matches, or no id.
absl::StatusOr<InodeId> PatternOf(const KeyValueReader& tables, const v1::InodeRecord& directory);

// Returns `directory` and then all whose rules can apply to it, nearest first: its ancestors, and
// the patterns that they match. A pattern has the `arrived_ns` of the directory that its `*` stands
// for. Follows the parents, because the quota records lag behind when a directory is moved.
absl::StatusOr<std::vector<v1::InodeRecord>> RuleSources(const KeyValueReader& tables,
                                                         InodeId directory);

// Returns the directory that matches `pattern` in the entry `host` of its top, or no id.
absl::StatusOr<InodeId> MatchIn(const KeyValueReader& tables, const v1::InodeRecord& pattern,
                                InodeId host);
// Sets `has_files` if the name is also that of a file or a symlink on some host.
absl::StatusOr<std::vector<InodeId>> AllMatches(const KeyValueReader& tables,
                                                const v1::InodeRecord& pattern,
                                                bool* has_files = nullptr);

// Returns the inode whose policy an operation changes: `inode`, or unless `pattern` is empty that
// pattern of it, which is created if it is new. ChangePolicy must follow.
absl::StatusOr<InodeId> PrepareRuleOwner(KeyValueTransaction& tables, InodeId inode,
                                         std::string_view pattern);
// Updates the top's list after a change of the pattern's policy. Without one, deletes the pattern.
absl::Status UpdatePatternList(KeyValueTransaction& tables, const v1::InodeRecord& pattern);

// What an operator's path means in a request about rules.
struct RuleTarget {
  std::shared_ptr<const KeyValueReader> tables;  // they have the pattern, even if it is new
  InodeId owner;                                 // of the rules, in `tables`
  InodeId inode;                                 // this and the next are for PrepareRuleOwner
  std::string pattern;
};
// `tables` must outlive the result. Errors: those of ResolvePath, NOT_DIRECTORY for a new pattern
// that matches only files, INVALID for another kind of pattern, and VERSION_MISMATCH for a pattern
// before the cluster version is raised.
absl::StatusOr<RuleTarget> ResolveRuleTarget(const KeyValueReader& tables, std::string_view path);

}  // namespace appendfs
