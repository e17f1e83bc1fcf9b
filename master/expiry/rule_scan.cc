#include "master/expiry/rule_scan.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <tuple>
#include <utility>

namespace appendfs {
namespace {

constexpr uint64_t kVisitedPerStep = 256;
constexpr size_t kMinCandidatesOfPart = 4;

void AddTotal(ExpiryPlan::Total& sum, const ExpiryPlan::Total& part) {
  sum.files += part.files;
  sum.bytes += part.bytes;
}

}  // namespace

uint64_t FairShare(std::vector<uint64_t> sizes, uint64_t limit) {
  std::ranges::sort(sizes);
  uint64_t unused = limit;
  for (size_t i = 0; i < sizes.size(); ++i) {
    const uint64_t share = unused / (sizes.size() - i);
    if (sizes[i] > share) return share;
    unused -= sizes[i];
  }
  return UINT64_MAX;
}

RuleScan::RuleScan(std::shared_ptr<const KeyValueReader> tables, DirectoryExpiry rule,
                   ExpiryScan::Options options)
    : tables_(std::move(tables)),
      rule_(std::move(rule)),
      options_(std::move(options)),
      parts_{{rule_.directory}} {}

absl::StatusOr<bool> RuleScan::Step() {
  if (!std::exchange(has_begun_, true)) {
    APPENDFS_ASSIGN_OR_RETURN(quota_, OwnByteQuota(*tables_, rule_.directory));
    share_ =
        std::max(rule_.rule.each_bytes(), SizeLimitUnderQuota(rule_.rule.above_bytes(), quota_));
  }
  for (uint64_t visited = 0; visited < kVisitedPerStep;) {
    if (!scan_) BeginPart();
    APPENDFS_ASSIGN_OR_RETURN(const bool is_complete, scan_->Step());
    if (!is_complete) return false;
    visited += scan_->visited();
    APPENDFS_ASSIGN_OR_RETURN(ExpiryPlan plan, scan_->Finish());
    AddPart(std::move(plan));
    std::ranges::copy(scan_->parts(), std::back_inserter(parts_));
    scan_.reset();
    if (!parts_.empty()) continue;
    if (std::exchange(is_second_round_, true) || !EndFirstRound()) return true;
    plan_ = {};
    parts_ = {{rule_.directory}};
  }
  return false;
}

void RuleScan::BeginPart() {
  part_ = parts_.back();
  parts_.pop_back();
  DirectoryExpiry rule{part_.directory, rule_.rule};
  ExpiryScan::Options options = options_;
  options.separates_hosts = rule_.rule.each_bytes() == 0;
  options.is_part = part_.directory != rule_.directory;
  if (options.is_part) {
    rule.rule.clear_each_bytes();
    // A part can fill its heaps for age and for size, and must leave room for the other parts.
    const size_t unused =
        options.max_candidates - std::min(options.max_candidates, plan_.due.size());
    options.max_candidates = std::max(unused / 4, kMinCandidatesOfPart);
  }
  if (!part_.has_age) rule.rule.clear_after_seconds();
  const bool limits_size = part_.has_size && rule.rule.each_bytes() == 0 &&
                           OwnLimit(rule_.rule, ExpiryLimit::kSize) != 0;
  rule.rule.set_above_bytes(limits_size ? LimitOf(part_.directory) : 0);
  scan_.emplace(tables_, std::move(rule), std::move(options));
}

void RuleScan::AddPart(ExpiryPlan part) {
  std::ranges::move(part.due, std::back_inserter(plan_.due));
  std::ranges::move(part.emptied, std::back_inserter(plan_.emptied));
  for (const auto total : {&ExpiryPlan::by_age, &ExpiryPlan::by_size, &ExpiryPlan::not_uploaded,
                           &ExpiryPlan::not_rotated})
    AddTotal(plan_.*total, part.*total);
  plan_.open_and_due += part.open_and_due;
  plan_.more_by_age |= part.more_by_age;
  plan_.more_by_size |= part.more_by_size;
  plan_.has_unknown_lengths |= part.has_unknown_lengths;
  if (!part_.has_size) return;  // a nearer rule accounts for its files
  for (const auto total : {&ExpiryPlan::left, &ExpiryPlan::open, &ExpiryPlan::retained})
    AddTotal(plan_.*total, part.*total);
  plan_.growing.append_range(part.growing);
  if (is_second_round_) return;
  open_log_bytes_[part_.directory] = part.open_log_bytes;
  full_.push_back({part_.directory, part.counted_bytes, part.open, part.retained,
                   part.is_blocked && rule_.rule.each_bytes() != 0});
  if (part_.directory != rule_.directory) most_left_ = std::max(most_left_, part.left.bytes);
}

bool RuleScan::EndFirstRound() {
  const uint64_t limit = share_;
  uint64_t near = limit - limit / 10;
  bool is_exceeded = false;
  if (const uint64_t total = rule_.rule.above_bytes(); total != 0) {
    std::vector<uint64_t> sizes, with_open_logs;
    for (const ExpiryPlan::FullDirectory& tree : full_) {
      sizes.push_back(tree.bytes);
      with_open_logs.push_back(tree.bytes + open_log_bytes_[tree.inode]);
    }
    share_ = std::min(limit, FairShare(sizes, limit));
    near = FairShare(std::move(sizes), near);
    // Open logs use the quota too, and would stop at it although old files could make room.
    if (total <= quota_)
      quota_share_ = FairShare(std::move(with_open_logs), SizeLimitUnderQuota(quota_, quota_));
    is_exceeded = share_ < limit || quota_share_ != UINT64_MAX;
  }
  std::erase_if(full_, [&](const ExpiryPlan::FullDirectory& tree) {
    return tree.inode == rule_.directory || (tree.bytes < near && !tree.is_blocked);
  });
  return is_exceeded;
}

uint64_t RuleScan::LimitOf(InodeId tree) const {
  const auto open = open_log_bytes_.find(tree);
  const uint64_t open_bytes = open == open_log_bytes_.end() ? 0 : open->second;
  const uint64_t limit = std::min(share_, quota_share_ - std::min(quota_share_, open_bytes));
  return std::max<uint64_t>(limit, 1);  // 0 would mean no limit
}

ExpiryPlan RuleScan::Finish() {
  std::ranges::stable_sort(plan_.due, {}, [](const ExpiryCandidate& file) {
    return std::tie(file.by_size, file.order_ns, file.inode);
  });
  plan_.full = std::move(full_);
  std::ranges::sort(plan_.full, std::greater<>(), [](const ExpiryPlan::FullDirectory& directory) {
    return std::tie(directory.is_blocked, directory.bytes);
  });
  if (const uint64_t total = rule_.rule.above_bytes(); total != 0) {
    most_left_ = plan_.left.bytes;
    plan_.is_blocked = plan_.open.bytes + plan_.retained.bytes > total;
  } else {
    plan_.is_blocked = !plan_.full.empty() && plan_.full.front().is_blocked;
  }
  return std::move(plan_);
}

absl::StatusOr<ExpiryPlan> RuleScan::Run(const std::function<bool()>& is_cancelled) {
  for (bool is_complete = false; !is_complete;) {
    if (is_cancelled()) return MakeError(v1::INTERRUPTED, "the caller cancelled the request");
    APPENDFS_ASSIGN_OR_RETURN(is_complete, Step());
  }
  return Finish();
}

}  // namespace appendfs
