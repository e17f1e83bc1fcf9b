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

RuleScan::RuleScan(std::shared_ptr<const KeyValueReader> tables, DirectoryExpiry rule,
                   ExpiryScan::Options options)
    : tables_(std::move(tables)),
      rule_(std::move(rule)),
      options_(std::move(options)),
      scan_(std::in_place, tables_, rule_, options_) {}

absl::StatusOr<bool> RuleScan::Step() {
  for (uint64_t visited = 0; scan_ && visited < kVisitedPerStep;) {
    APPENDFS_ASSIGN_OR_RETURN(const bool is_complete, scan_->Step());
    if (!is_complete) return false;
    visited += scan_->visited();
    APPENDFS_ASSIGN_OR_RETURN(ExpiryPlan plan, scan_->Finish());
    if (part_) {
      AddPart(std::move(plan));
    } else {
      plan_ = std::move(plan);
      parts_ = scan_->parts();
    }
    scan_.reset();
    if (!parts_.empty()) BeginPart();
  }
  return !scan_;
}

void RuleScan::BeginPart() {
  part_ = parts_.back();
  parts_.pop_back();
  DirectoryExpiry rule{part_, rule_.rule};
  rule.rule.set_above_bytes(rule.rule.each_bytes());
  rule.rule.clear_each_bytes();
  ExpiryScan::Options options = options_;
  options.is_part = true;
  // A part can fill its heaps for age and for size, and must leave room for the other parts.
  const size_t unused = options.max_candidates - std::min(options.max_candidates, plan_.due.size());
  options.max_candidates = std::max(unused / 4, kMinCandidatesOfPart);
  scan_.emplace(tables_, std::move(rule), std::move(options));
}

void RuleScan::AddPart(ExpiryPlan part) {
  const uint64_t limit = rule_.rule.each_bytes(), bytes = part.left.bytes + part.by_size.bytes;
  if (bytes >= limit - limit / 10)
    plan_.full.push_back({part_, bytes, part.open, part.retained, part.is_blocked});
  most_left_ = std::max(most_left_, part.left.bytes);
  std::ranges::move(part.due, std::back_inserter(plan_.due));
  std::ranges::move(part.emptied, std::back_inserter(plan_.emptied));
  for (const auto total :
       {&ExpiryPlan::by_age, &ExpiryPlan::by_size, &ExpiryPlan::left, &ExpiryPlan::open,
        &ExpiryPlan::retained, &ExpiryPlan::not_uploaded, &ExpiryPlan::not_rotated})
    AddTotal(plan_.*total, part.*total);
  plan_.open_and_due += part.open_and_due;
  plan_.more_by_age |= part.more_by_age;
  plan_.more_by_size |= part.more_by_size;
  plan_.is_blocked |= part.is_blocked;
}

ExpiryPlan RuleScan::Finish() {
  if (rule_.rule.each_bytes() == 0) most_left_ = plan_.left.bytes;
  std::ranges::stable_sort(plan_.due, {}, [](const ExpiryCandidate& file) {
    return std::tie(file.by_size, file.order_ns, file.inode);
  });
  std::ranges::sort(plan_.full, std::greater<>(), [](const ExpiryPlan::FullDirectory& directory) {
    return std::tie(directory.is_blocked, directory.bytes);
  });
  return std::move(plan_);
}

}  // namespace appendfs
