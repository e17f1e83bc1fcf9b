#include "master/archive/settled_files.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include "common/clock.h"
#include "common/str_cat.h"
#include "master/state/archive_rules.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// Less than half of kObjectLockMargin, so that a full scan finds the locks to extend in time.
constexpr uint64_t kFullScanIntervalNs = Duration(std::chrono::hours(24)).count();

bool MayHaveHardLinks(const std::string* inode_row) {
  v1::InodeRecord record;
  return !record.ParseFromString(*inode_row) ||
         (record.attributes().type() == v1::REGULAR && record.attributes().nlink() > 1);
}

// Returns the fields of each quota on which a FileArchivePolicy depends.
absl::StatusOr<absl::flat_hash_map<uint64_t, std::string>> FingerprintRules(
    const KeyValueReader& tables) {
  absl::flat_hash_map<uint64_t, std::string> rules;
  v1::QuotaRecord quota;
  bool parses = true;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kQuotas, "", "", [&](std::string_view key, std::string_view value) {
        parses = quota.ParseFromArray(value.data(), static_cast<int>(value.size()));
        rules[layout::DecodeNumber(key).value_or(0)] =
            StrCat(quota.parent(), " ", quota.keep_seconds(), " ", quota.seal_after_seconds(),
                   quota.removed() ? "r" : " ", quota.has_archive() ? "a" : " ",
                   quota.archive().SerializeAsString());
        return parses;
      }));
  if (!parses) return MakeError(v1::INPUT_OUTPUT, "a quota in the metadata tables is damaged");
  return rules;
}

}  // namespace

void AddArchiveUsage(const v1::ArchiveUsage& more, v1::ArchiveUsage& sum) {
  sum.set_local_bytes(sum.local_bytes() + more.local_bytes());
  sum.set_pending_bytes(sum.pending_bytes() + more.pending_bytes());
  sum.set_archived_bytes(sum.archived_bytes() + more.archived_bytes());
  sum.set_cold_bytes(sum.cold_bytes() + more.cold_bytes());
  sum.set_recalling_bytes(sum.recalling_bytes() + more.recalling_bytes());
  sum.set_objects(sum.objects() + more.objects());
  sum.set_object_bytes(sum.object_bytes() + more.object_bytes());
  sum.set_lost_chunks(sum.lost_chunks() + more.lost_chunks());
  sum.set_accepted_chunks(sum.accepted_chunks() + more.accepted_chunks());
}

void SettledFiles::OnOperation(const Overlay& changes) {
  // Before the first rule, no scan would ever empty `changed_`.
  has_data_ = has_data_ || MayHaveArchivedData(changes).value_or(true);
  if (!has_data_) return;
  std::vector<uint64_t> groups;
  std::vector<const std::string*> inode_rows;
  bool changes_names = false, moves_tree = false;
  changes.ForEach([&](Table table, std::string_view key, const std::optional<std::string>& value) {
    if (table == Table::kInodes || table == Table::kChunks)
      groups.push_back(layout::DecodeNumber(key.substr(0, 8)).value_or(0) / kInodesPerGroup);
    if (table == Table::kInodes && value) inode_rows.push_back(&*value);
    changes_names |= table == Table::kDentries;
    moves_tree |= table == Table::kQuotaWalks;
  });
  if (groups.empty() && !moves_tree) return;
  // Only these give a file a name in another directory than the one that it is charged to.
  const bool may_link =
      moves_tree || (changes_names && std::ranges::any_of(inode_rows, MayHaveHardLinks));
  // The log stores its index at the end of a group commit, so every later index has this change.
  const uint64_t index = GetNumber(changes, layout::kAppliedIndexKey).value_or(UINT64_MAX - 1) + 1;

  absl::MutexLock lock(&mutex_);
  for (const uint64_t group : groups) {
    settled_.erase(group);
    changed_[group] = index;
  }
  if (!may_link) return;
  linked_files_ = nullptr;
  min_update_index_ = index;
}

bool SettledFiles::AppliesTo(const View& view) const {
  if (!linked_files_ || view.index < full_scan_index_ || view.now_ns < full_scan_ns_ ||
      view.now_ns - full_scan_ns_ >= kFullScanIntervalNs)
    return false;
  // No settled file is charged to a new quota, because that would have changed its inode.
  for (const auto& [quota, fingerprint] : view.rules)
    if (const auto known = rules_.find(quota);
        known != rules_.end() && known->second != fingerprint)
      return false;
  return true;
}

absl::StatusOr<SettledFiles::View> SettledFiles::ViewOf(const KeyValueReader& tables,
                                                        uint64_t now_ns, bool may_lock) const {
  View view{.now_ns = now_ns};
  APPENDFS_ASSIGN_OR_RETURN(view.index, GetNumber(tables, layout::kAppliedIndexKey));
  APPENDFS_ASSIGN_OR_RETURN(view.rules, FingerprintRules(tables));
  absl::MutexLock lock(&mutex_);
  if (!AppliesTo(view)) return view;
  view.linked_files = linked_files_;
  for (const auto& [number, entry] : settled_) {
    const Group& group = entry.group;
    if (entry.index > view.index || group.due_ns <= now_ns || (may_lock && group.awaits_lock))
      continue;
    const uint64_t first = number * kInodesPerGroup;
    if (view.ranges.empty() || view.ranges.back().second != first)
      view.ranges.emplace_back(first, first);
    view.ranges.back().second += kInodesPerGroup;
    AddArchiveUsage(group.usage, view.usage);
  }
  return view;
}

void SettledFiles::Update(View view, const Groups& groups,
                          std::shared_ptr<const Inodes> linked_files) {
  absl::MutexLock lock(&mutex_);
  if (view.index < min_update_index_) return;
  if (!view.linked_files) {
    settled_.clear();
    linked_files_ = std::move(linked_files);
    full_scan_index_ = view.index;
    full_scan_ns_ = view.now_ns;
  } else if (view.linked_files != linked_files_) {
    return;  // another scan has started over
  }
  min_update_index_ = view.index;
  rules_ = std::move(view.rules);
  absl::erase_if(changed_, [&view](const auto& change) { return change.second <= view.index; });
  for (const auto& [number, group] : groups)
    if (group.due_ns > view.now_ns && !changed_.contains(number))
      settled_[number] = {view.index, group};
    else
      settled_.erase(number);
}

}  // namespace appendfs
