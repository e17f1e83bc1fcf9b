#include "client/follow/lost_name_feed.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace appendfs {
namespace {

constexpr uint64_t kFromNow = std::numeric_limits<uint64_t>::max();
constexpr uint64_t kRemovedDirectory = 0;  // in place of its version

}  // namespace

void LostNameFeed::Resume(const FollowCursor& cursor) {
  is_first_start_ = false;
  for (const auto& [directory, next] : cursor.lost_names)
    (directory ? directories_[directory].next : previous_round_) = next;
}

void LostNameFeed::Save(FollowCursor& cursor) const {
  if (previous_round_ == 0) return;
  cursor.lost_names[InodeId()] = previous_round_;
  for (const auto& [inode, directory] : directories_) {
    uint64_t next = directory.is_complete ? directory.next : 0;
    for (const auto* const unhandled : {&directory.names, &directory.components})
      if (!unhandled->empty()) next = std::min(next, unhandled->front().sequence());
    if (next != previous_round_) cursor.lost_names[inode] = next;
  }
}

absl::Status LostNameFeed::BeginRound() {
  last_names_.clear();
  // After a lost connection this watches the root again, which gives up sooner than other calls.
  APPENDFS_RETURN_IF_ERROR(names_.VersionOf(names_.client().root()).status());
  APPENDFS_ASSIGN_OR_RETURN(const auto now, names_.ListLostNames(names_.client().root(), kFromNow));
  round_ = now.next_sequence();
  complete_from_ = now.complete_from();
  return absl::OkStatus();
}

void LostNameFeed::EndRound(const std::set<InodeId>& in_use) {
  std::erase_if(directories_, [&in_use](const auto& one) { return !in_use.contains(one.first); });
  for (auto& [inode, directory] : directories_) {
    directory.is_complete = directory.next != 0;
    // What was lost during this round may have had a path that the round has not seen.
    for (auto* const lost : {&directory.names, &directory.components})
      std::erase_if(*lost, [this](const v1::LostName& one) { return one.sequence() < round_; });
  }
  last_names_.clear();
  previous_round_ = round_;
  is_first_start_ = false;
}

absl::StatusOr<std::vector<v1::LostName>> LostNameFeed::Poll(InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(const Directory* const fetched, Fetch(directory));
  return fetched->names;
}

absl::StatusOr<std::vector<v1::LostName>> LostNameFeed::LostComponents(InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(const Directory* const fetched, Fetch(directory));
  return fetched->components;
}

absl::StatusOr<LostNameFeed::Directory*> LostNameFeed::Fetch(InodeId inode) {
  // At the first start, a log can lose its name after the listing that has found it.
  const Directory added_now{is_first_start_ ? round_ : previous_round_};
  Directory& directory = directories_.try_emplace(inode, added_now).first->second;
  const absl::StatusOr<uint64_t> version = names_.VersionOf(inode);
  if (!HasReason(version.status(), v1::NO_ENTRY)) APPENDFS_RETURN_IF_ERROR(version.status());
  if (directory.version == version.value_or(kRemovedDirectory)) return &directory;
  const uint64_t from = directory.next != 0 ? directory.next : kFromNow;
  APPENDFS_ASSIGN_OR_RETURN(const auto added, is_supported() ? names_.ListLostNames(inode, from)
                                                             : v1::ListLostNamesResponse());
  directory.is_complete &= is_first_start_
                               ? added.next_sequence() != 0
                               : added.complete_from() <= from && from <= added.next_sequence();
  directory.next = added.next_sequence();
  directory.version = version.value_or(kRemovedDirectory);
  directory.names.insert(directory.names.end(), added.names().begin(), added.names().end());
  directory.components.insert(directory.components.end(), added.components().begin(),
                              added.components().end());
  return &directory;
}

bool LostNameFeed::IsOutdated(std::optional<Duration> lag) const {
  if (previous_round_ == 0 || previous_round_ >= complete_from_) return false;
  return !lag || *lag >= std::chrono::microseconds(round_ - complete_from_);
}

absl::StatusOr<bool> LostNameFeed::MayRead(InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(const Directory* const fetched, Fetch(directory));
  return fetched->next != 0;
}

bool LostNameFeed::IsComplete(InodeId directory) const {
  const auto found = directories_.find(directory);
  return found != directories_.end() && found->second.is_complete;
}

absl::StatusOr<std::optional<v1::LostName>> LostNameFeed::FindLast(InodeId directory, InodeId log) {
  if (!last_names_.contains(directory)) {
    APPENDFS_ASSIGN_OR_RETURN(const auto all, names_.ListLostNames(directory, 0));
    std::map<InodeId, v1::LostName>& by_log = last_names_[directory];
    for (const v1::LostName& lost : all.names())
      if (lost.sequence() >= all.complete_from()) by_log[InodeId(lost.log_id())] = lost;
  }
  const std::map<InodeId, v1::LostName>& by_log = last_names_.at(directory);
  const auto found = by_log.find(log);
  return found == by_log.end() ? std::nullopt : std::optional(found->second);
}

}  // namespace appendfs
