#include "master/expiry/expiry_scan.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/log_chain.h"
#include "common/planted.h"
#include "master/expiry/current_log.h"
#include "master/state/archive_rules.h"
#include "master/state/directory_policy.h"
#include "master/state/quotas.h"
#include "master/state/reads.h"
#include "master/state/retention.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr uint64_t kEmptyHostSecondsWithoutAge = 30 * 24 * 3600;
constexpr size_t kMaxGrowingFiles = 10'000;
constexpr int kRotatedPerStep = 128;

// The links of a file are adjacent in this order.
bool IsOlder(const ExpiryCandidate& a, const ExpiryCandidate& b) {
  return std::tie(a.order_ns, a.inode) < std::tie(b.order_ns, b.inode);
}

void AddFile(ExpiryPlan::Total& total, uint64_t bytes) {
  ++total.files;
  total.bytes += bytes;
}

}  // namespace

ExpiryScan::ExpiryScan(std::shared_ptr<const KeyValueReader> tables, DirectoryExpiry rule,
                       Options options)
    : tables_(std::move(tables)),
      rule_(std::move(rule)),
      options_(std::move(options)),
      rotated_(*tables_),
      walk_(*tables_, IsExemption(rule_.rule) ? InodeId() : rule_.directory,
            std::bind_front(&ExpiryScan::AddIndexedDirectory, this),
            std::bind_front(&ExpiryScan::VisitDirectory, this)) {}

absl::Status ExpiryScan::AddIndexedDirectory(const v1::InodeRecord& directory) {
  if (rule_.rule.above_bytes() != 0 && !must_visit_all_) {
    APPENDFS_ASSIGN_OR_RETURN(const Retention retention,
                              RetentionFrom(*tables_, QuotaBelow(directory)));
    must_visit_all_ = retention.keep_seconds != 0;
  }
  return rotated_.AddDirectory(directory);
}

absl::StatusOr<bool> ExpiryScan::VisitDirectory(const v1::InodeRecord& directory,
                                                const v1::QuotaRecord& pattern) {
  ++visited_;
  APPENDFS_RETURN_IF_ERROR(AddIfEmptied(directory));
  const v1::ExpiryRule& rule = rule_.rule;
  const bool limits_size = OwnLimit(rule, ExpiryLimit::kSize) != 0;
  ExpiryPart below{.directory = InodeId(directory.attributes().inode()),
                   .has_age = !ageless_.contains(InodeId(directory.attributes().parent())) &&
                              IsAgeExceeded(directory.arrived_ns(), rule, options_.time_ns),
                   .has_size = limits_size};
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(*tables_, directory));
  for (const v1::QuotaRecord* const nearer : {&policy, &pattern}) {
    if (!nearer->has_expiry() || InodeId(nearer->directory()) == options_.lifted) continue;
    below.has_age &= InheritsLimit(nearer->expiry(), ExpiryLimit::kAge);
    below.has_size &= InheritsLimit(nearer->expiry(), ExpiryLimit::kSize);
    if (!below.has_age && !below.has_size) return true;
  }
  if (limits_size && (!below.has_size || rule.each_bytes() != 0 ||
                      (options_.separates_hosts && policy.host_directory()))) {
    parts_.push_back(below);
    return true;
  }
  if (!below.has_age && rule.after_seconds() != 0) ageless_.insert(below.directory);
  return false;
}

absl::Status ExpiryScan::AddIfEmptied(const v1::InodeRecord& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const EmptiedHostDirectory emptied,
                            ListEmptiedHostDirectory(*tables_, directory));
  // After a restore or a CA rotation, every host counts as retired until it joins again.
  v1::ExpiryRule wait = rule_.rule;
  if (wait.after_seconds() == 0) wait.set_after_seconds(kEmptyHostSecondsWithoutAge);
  const auto is_old = [&](const EmptyDirectory& one) {
    return IsAgeExceeded(one.changed_ns, wait, options_.time_ns);
  };
  if (emptied.host_has_left || std::ranges::all_of(emptied.tree, is_old))
    plan_.emptied.insert(plan_.emptied.end(), emptied.tree.begin(), emptied.tree.end());
  return absl::OkStatus();
}

absl::StatusOr<bool> ExpiryScan::Step() {
  if (visited_++ == 0 && rule_.directory && !options_.is_part) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord top, GetDirectory(*tables_, rule_.directory));
    APPENDFS_RETURN_IF_ERROR(AddIfEmptied(top));
  }
  APPENDFS_ASSIGN_OR_RETURN(const bool is_walked,
                            walk_.Step(std::bind_front(&ExpiryScan::VisitFile, this)));
  if (!is_walked) return false;
  AddGrowingFiles();
  return StepThroughRotated();
}

absl::StatusOr<bool> ExpiryScan::StepThroughRotated() {
  bool needs_candidates = false;  // asked once for each step, because it adds up all candidates
  for (int visited = 0; visited < kRotatedPerStep; ++visited) {
    if (rotated_.empty()) return true;
    const uint64_t order_ns = rotated_.next_order_ns();
    const bool may_be_old = IsAgeExceeded(order_ns, rule_.rule, options_.time_ns);
    if (order_ns != 0 && !may_be_old && !must_visit_all_ && !needs_candidates) {
      needs_candidates = NeedsCandidatesFrom(order_ns);
      if (!needs_candidates) return true;
    }
    APPENDFS_RETURN_IF_ERROR(rotated_.VisitNext(std::bind_front(&ExpiryScan::VisitFile, this)));
  }
  return false;
}

bool ExpiryScan::NeedsCandidatesFrom(uint64_t order_ns) const {
  const uint64_t limit = rule_.rule.above_bytes();
  if (limit == 0 || (!has_all_oldest_ && oldest_.front().order_ns < order_ns)) return false;
  uint64_t bytes = plan_.counted_bytes + rotated_.bytes();
  for (const ExpiryCandidate& file : oldest_)
    if (file.order_ns < order_ns && file.is_first_link) bytes -= file.bytes;
  return bytes > limit;
}

absl::Status ExpiryScan::VisitFile(const v1::InodeRecord& directory, const std::string& name,
                                   InodeId inode) {
  ++visited_;
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInode(*tables_, inode));
  APPENDFS_ASSIGN_OR_RETURN(auto tail, GrowingTail(*tables_, file));
  APPENDFS_ASSIGN_OR_RETURN(const bool is_retained,
                            IsRetainedEntry(*tables_, directory, name, file));
  const bool is_first_link = file.attributes().nlink() <= 1 || linked_.insert(inode).second;
  must_visit_all_ |= file.attributes().rotated() && file.attributes().nlink() > 1;
  // A service can keep a rotated file open for years, and its appends go to the current file.
  const InodeId log = file.attributes().rotated() ? InodeId() : LogIdOf(file.attributes());
  const bool is_written = log && options_.is_open_to_append && options_.is_open_to_append(log);
  const bool is_open = is_written || (log && options_.is_open(inode));
  // Its age is unknown until `put` has dated it, so no other file may go to make room for it.
  if (is_open && IsPartialUpload(file, name)) return absl::OkStatus();
  const InodeId parent(directory.attributes().inode());
  const bool is_due_by_age =
      !tail && !ageless_.contains(parent) && IsDueByAge(file, rule_.rule, options_.time_ns);
  // The treatment costs more reads than the rest, and matters only for a file that may be due.
  const bool may_be_due =
      rule_.rule.above_bytes() != 0 ? !tail || options_.tail_lengths != nullptr : is_due_by_age;
  APPENDFS_ASSIGN_OR_RETURN(
      const ExpiryTreatment treatment,
      may_be_due ? ChooseExpiryTreatment(*tables_, directory, name, file, options_.time_ns)
                 : ExpiryTreatment{ExpiryTreatment::Kind::kRemove});
  // The treatment of a growing file is not settled, because its size is unknown.
  const bool is_spared = !tail && treatment.kind == ExpiryTreatment::Kind::kKeep;
  const bool is_old = is_due_by_age && !is_retained && !is_spared;
  ExpiryCandidate entry{.parent = parent,
                        .inode = inode,
                        .name = name,
                        .bytes = BytesCharged(file),
                        .order_ns = LastWrittenNs(file),
                        .is_first_link = is_first_link,
                        .rotation_rule_id = treatment.rotation_rule_id};
  if (is_old && !is_open) {
    APPENDFS_ASSIGN_OR_RETURN(const bool waits, WaitsForUpload(entry));
    if (waits) return absl::OkStatus();
    if (is_first_link) AddFile(plan_.by_age, entry.bytes);
    plan_.more_by_age |= !KeepOldest(plan_.due, std::move(entry));
    return absl::OkStatus();
  }
  const bool is_removable = !is_retained && !is_written && !is_spared;
  const bool is_dated_copy = file.attributes().mtime_set_ns() >= file.first_chunk_ns() &&
                             entry.order_ns < file.first_chunk_ns();
  // A rotated file whose last chunk is just being sealed keeps its place in the order, and so does
  // an old copy whose last chunk is still open.
  entry.awaits_rest = tail && is_dated_copy && !options_.tail_lengths;
  const bool is_candidate = is_removable && (!tail || !log || entry.awaits_rest);
  if (is_first_link) {
    AddFile(plan_.left, entry.bytes);
    if (tail) plan_.growing.push_back({ChunkHandle(tail->handle()), file.tail_bytes()});
    if (is_old) ++plan_.open_and_due;
    if (is_spared && entry.bytes != 0 && !is_open && !is_retained && is_due_by_age)
      AddFile(plan_.not_rotated, entry.bytes);
    if (is_retained) {
      AddFile(plan_.retained, entry.bytes);
    } else if (!is_candidate && (!is_spared || entry.bytes != 0)) {
      AddFile(plan_.open, entry.bytes);
      plan_.open_log_bytes += std::min(entry.bytes, MaxOpenFileBytes(rule_.rule));
    }
  }
  if (rule_.rule.above_bytes() == 0) return absl::OkStatus();
  if (is_candidate && entry.bytes != 0) {
    AddCandidateBySize(std::move(entry));
  } else if (tail && options_.tail_lengths && is_first_link && growing_.size() < kMaxGrowingFiles) {
    if (!is_dated_copy) entry.order_ns = UINT64_MAX;
    growing_.push_back({std::move(entry), *std::move(tail), is_removable});
  }
  return absl::OkStatus();
}

void ExpiryScan::AddCandidateBySize(ExpiryCandidate file) {
  if (file.is_first_link) plan_.counted_bytes += file.bytes;
  has_all_oldest_ &= KeepOldest(oldest_, std::move(file));
}

absl::StatusOr<bool> ExpiryScan::WaitsForUpload(const ExpiryCandidate& file) {
  if (options_.is_preview) return false;
  APPENDFS_ASSIGN_OR_RETURN(const bool awaits, AwaitsUpload(*tables_, file.parent, file.inode));
  if (awaits) AddFile(plan_.not_uploaded, file.bytes);
  return awaits;
}

bool ExpiryScan::KeepOldest(std::vector<ExpiryCandidate>& heap, ExpiryCandidate file) const {
  heap.push_back(std::move(file));
  std::ranges::push_heap(heap, IsOlder);
  if (heap.size() <= options_.max_candidates) return true;
  std::ranges::pop_heap(heap, IsOlder);
  heap.pop_back();
  return false;
}

void ExpiryScan::AddGrowingFiles() {
  if (growing_.empty()) return;
  std::vector<v1::Chunk> tails;
  tails.reserve(growing_.size());
  for (const GrowingFile& growing : growing_) tails.push_back(growing.tail);
  const auto lengths = options_.tail_lengths(tails);
  for (size_t i = 0; i < lengths.size(); ++i) {
    ExpiryCandidate& file = growing_[i].file;
    const uint64_t bytes = std::max(file.bytes, tails[i].base_offset() + lengths[i].value_or(0));
    plan_.has_unknown_lengths |= !lengths[i];
    plan_.left.bytes += bytes - file.bytes;
    file.bytes = bytes;
    if (growing_[i].is_removable && bytes != 0) AddCandidateBySize(std::move(file));
  }
  growing_.clear();
}

absl::StatusOr<ExpiryPlan> ExpiryScan::Finish() {
  plan_.left.files += rotated_.files();
  plan_.left.bytes += rotated_.bytes();
  plan_.counted_bytes += rotated_.bytes();
  AddGrowingFiles();
  const uint64_t limit = rule_.rule.above_bytes();
  plan_.is_blocked = limit != 0 && plan_.open.bytes + plan_.retained.bytes > limit;
  std::ranges::sort_heap(plan_.due, IsOlder);
  std::ranges::sort_heap(oldest_, IsOlder);
  // A file that is larger than the limit goes in any case, so no older file must go before it.
  std::ranges::stable_partition(oldest_, [limit](const auto& file) { return file.bytes > limit; });
  uint64_t bytes = plan_.counted_bytes;
  if (PLANTED(kExpireCountsTrash))
    bytes = PoliciesFor(*tables_, rule_.directory)->front().used_bytes();
  InodeId previous;
  std::optional<uint64_t> deferred_bytes;  // of the youngest file that only a later scan can remove
  for (ExpiryCandidate& file : oldest_) {
    if (file.inode != previous) {
      if (bytes <= limit) break;
      const bool is_deferred = file.rotation_rule_id != 0 || file.awaits_rest;
      // That scan must still find the older file due, or it would outlive this one.
      if (!is_deferred && deferred_bytes && !options_.is_preview &&
          bytes + *deferred_bytes <= limit + file.bytes)
        return std::move(plan_);
      if (is_deferred) deferred_bytes = file.bytes;
      AddFile(plan_.by_size, file.bytes);
      // A file was not counted if the first of its names cannot be removed by size.
      bytes -= std::min(bytes, file.bytes);
      plan_.left.files -= std::min<uint64_t>(plan_.left.files, 1);
      plan_.left.bytes -= std::min(plan_.left.bytes, file.bytes);
    }
    previous = file.inode;
    APPENDFS_ASSIGN_OR_RETURN(const bool waits, WaitsForUpload(file));
    if (waits || file.awaits_rest) continue;
    file.by_size = true;
    plan_.due.push_back(std::move(file));
  }
  plan_.more_by_size = limit != 0 && bytes > limit && !has_all_oldest_;
  return std::move(plan_);
}

}  // namespace appendfs
