#include "master/state/rule_patterns.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/rule_pattern.h"
#include "common/str_cat.h"
#include "master/state/directory_policy.h"
#include "master/state/names.h"
#include "master/state/reads.h"
#include "master/tables/layout.h"
#include "master/tables/overlay.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// Each append below the top rewrites its policy, with the list of patterns.
constexpr int kMaxPatternsOfDirectory = 200;

std::string_view MatchedName(const v1::InodeRecord& pattern) {
  return std::string_view(pattern.name()).substr(2);
}

// Returns the pattern of `top` that `directory` matches, if it is two levels below.
absl::StatusOr<InodeId> PatternIn(const KeyValueReader& tables, const v1::InodeRecord& top,
                                  const v1::InodeRecord& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, top));
  if (!directory.name().empty()) return FindPattern(policy, directory.name());
  // The directories of early releases do not record their names.
  for (const v1::RulePattern& pattern : policy.patterns()) {
    APPENDFS_ASSIGN_OR_RETURN(
        const auto entry,
        FindDentry(tables, InodeId(directory.attributes().parent()), pattern.name()));
    if (entry && entry->inode() == directory.attributes().inode()) return InodeId(pattern.inode());
  }
  return InodeId();
}

absl::Status CountPatternInode(KeyValueTransaction& tables, int change) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t count, GetNumber(tables, layout::kInodeCountKey));
  PutNumber(tables, layout::kInodeCountKey, count + change);
  return absl::OkStatus();
}

}  // namespace

InodeId FindPattern(const v1::QuotaRecord& top, std::string_view name) {
  const auto found = std::ranges::find(top.patterns(), name, &v1::RulePattern::name);
  return InodeId(found == top.patterns().end() ? 0 : found->inode());
}

absl::StatusOr<InodeId> PatternOf(const KeyValueReader& tables, const v1::InodeRecord& directory) {
  const InodeId parent(directory.attributes().parent());
  if (parent == kRootInode) return InodeId();
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord host, GetDirectory(tables, parent));
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord top,
                            GetDirectory(tables, InodeId(host.attributes().parent())));
  return PatternIn(tables, top, directory);
}

absl::StatusOr<std::vector<v1::InodeRecord>> RuleSources(const KeyValueReader& tables,
                                                         InodeId directory) {
  std::vector<v1::InodeRecord> sources;
  for (bool is_root = false; !is_root; directory = InodeId(sources.back().attributes().parent())) {
    APPENDFS_ASSIGN_OR_RETURN(sources.emplace_back(), GetDirectory(tables, directory));
    is_root = directory == kRootInode;
    if (sources.size() < 3) continue;
    const auto host = sources.end() - 2;
    APPENDFS_ASSIGN_OR_RETURN(const InodeId matched, PatternIn(tables, host[1], host[-1]));
    if (!matched) continue;
    APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord pattern, GetDirectory(tables, matched));
    pattern.set_arrived_ns(host->arrived_ns());
    sources.insert(host, std::move(pattern));
  }
  return sources;
}

absl::StatusOr<InodeId> MatchIn(const KeyValueReader& tables, const v1::InodeRecord& pattern,
                                InodeId host) {
  APPENDFS_ASSIGN_OR_RETURN(const auto entry, FindDentry(tables, host, MatchedName(pattern)));
  return InodeId(entry && entry->type() == v1::DIRECTORY ? entry->inode() : 0);
}

absl::StatusOr<std::vector<InodeId>> AllMatches(const KeyValueReader& tables,
                                                const v1::InodeRecord& pattern, bool* has_files) {
  std::vector<InodeId> matches;
  v1::ReadDirectoryRequest request;
  request.set_inode(pattern.attributes().parent());
  request.set_limit(kMaxPage);
  for (bool is_complete = false; !is_complete;) {
    APPENDFS_ASSIGN_OR_RETURN(const auto page, ReadDirectoryPage(tables, request));
    for (const v1::DirectoryEntry& host : page.entries()) {
      APPENDFS_ASSIGN_OR_RETURN(const auto entry,
                                FindDentry(tables, InodeId(host.inode()), MatchedName(pattern)));
      if (entry && entry->type() == v1::DIRECTORY)
        matches.emplace_back(entry->inode());
      else if (entry && has_files != nullptr)
        *has_files = true;
      request.set_after(host.name());
    }
    is_complete = page.end() || page.entries().empty();
  }
  return matches;
}

absl::StatusOr<InodeId> PrepareRuleOwner(KeyValueTransaction& tables, InodeId inode,
                                         std::string_view pattern) {
  if (pattern.empty()) return inode;
  APPENDFS_RETURN_IF_ERROR(CheckName(pattern));
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord top, GetDirectory(tables, inode));
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, top));
  if (const InodeId existing = FindPattern(policy, pattern)) return existing;
  if (policy.patterns_size() >= kMaxPatternsOfDirectory)
    return MakeError(v1::INVALID, StrCat("a directory can have rules for at most ",
                                         kMaxPatternsOfDirectory, " patterns: lift some of them"));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t number, TakeNumbers(tables, layout::kNextInodeKey, 1));
  v1::InodeRecord record;
  record.set_name(StrCat("*/", pattern));
  record.mutable_attributes()->set_inode(number);
  record.mutable_attributes()->set_type(v1::DIRECTORY);
  record.mutable_attributes()->set_parent(inode.value());
  PutInode(tables, record);
  APPENDFS_RETURN_IF_ERROR(CountPatternInode(tables, 1));
  return InodeId(number);
}

absl::Status UpdatePatternList(KeyValueTransaction& tables, const v1::InodeRecord& pattern) {
  const v1::Attributes& attributes = pattern.attributes();
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord rules, OwnPolicyOf(tables, pattern));
  APPENDFS_RETURN_IF_ERROR(
      ChangePolicy(tables, InodeId(attributes.parent()), [&](v1::QuotaRecord& top) {
        auto& list = *top.mutable_patterns();
        const auto old = std::ranges::find(list, attributes.inode(), &v1::RulePattern::inode);
        if (old != list.end()) list.erase(old);
        if (pattern.own_quota() == 0) return;
        v1::RulePattern& entry = *list.Add();
        entry.set_name(std::string(MatchedName(pattern)));
        entry.set_inode(attributes.inode());
        entry.set_expiry_time_ns(rules.expiry().time_ns());
      }));
  if (pattern.own_quota() != 0) return absl::OkStatus();
  tables.Delete(Table::kInodes, layout::IdKey(InodeId(attributes.inode())));
  return CountPatternInode(tables, -1);
}

absl::StatusOr<RuleTarget> ResolveRuleTarget(const KeyValueReader& tables, std::string_view path) {
  const std::optional<RulePatternPath> pattern = ParseRulePattern(path);
  const absl::StatusOr<InodeId> inode = ResolvePath(tables, pattern ? pattern->top : path);
  if (!inode.ok() && (pattern ? pattern->top : path).contains('*'))
    return MakeError(v1::INVALID,
                     "a pattern has one '*' for the host and then the name of a directory, as in "
                     "'/hosts/*/auth'; for all of each host, give the directory above them");
  APPENDFS_RETURN_IF_ERROR(inode.status());
  const auto changed = std::make_shared<Overlay>(&tables);
  if (!pattern) return RuleTarget{changed, *inode, *inode, ""};
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t version, GetNumber(tables, layout::kFormatVersionKey));
  if (version < layout::kFormatVersion)
    return MakeError(v1::VERSION_MISMATCH,
                     StrCat("a rule for a pattern needs the cluster version ",
                            layout::kFormatVersion, ": finish the upgrade of all servers"));
  APPENDFS_ASSIGN_OR_RETURN(const InodeId owner, PrepareRuleOwner(*changed, *inode, pattern->name));
  if (!changed->empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(*changed, owner));
    bool has_files = false;
    APPENDFS_ASSIGN_OR_RETURN(const auto matches, AllMatches(tables, record, &has_files));
    if (has_files && matches.empty())
      return MakeError(v1::NOT_DIRECTORY,
                       "the pattern matches only files, and rules are set on directories: give the "
                       "service a directory");
  }
  return RuleTarget{changed, owner, *inode, std::string(pattern->name)};
}

}  // namespace appendfs
