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
      walk_(*tables_, HasLimits(rule_.rule) ? rule_.directory : InodeId(),
            std::bind_front(&RotatedByAge::AddDirectory, &rotated_),
            std::bind_front(&ExpiryScan::VisitDirectory, this)) {}

absl::StatusOr<uint64_t> ExpiryScan::SizeLimit() const {
  return options_.is_part ? rule_.rule.above_bytes() : EffectiveSizeLimit(*tables_, rule_);
}

absl::StatusOr<bool> ExpiryScan::VisitDirectory(const v1::InodeRecord& directory) {
  ++visited_;
  APPENDFS_RETURN_IF_ERROR(AddIfEmptied(directory));
  const InodeId inode(directory.attributes().inode());
  APPENDFS_ASSIGN_OR_RETURN(const auto own_rule, OwnExpiryRule(*tables_, directory));
  if (own_rule && inode != options_.lifted) return true;
  if (rule_.rule.each_bytes() == 0) return false;
  parts_.push_back(inode);
  return true;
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
    if (order_ns != 0 && !may_be_old && !has_linked_rotated_file_ && !needs_candidates) {
      APPENDFS_ASSIGN_OR_RETURN(needs_candidates, NeedsCandidatesFrom(order_ns));
      if (!needs_candidates) return true;
    }
    APPENDFS_RETURN_IF_ERROR(rotated_.VisitNext(std::bind_front(&ExpiryScan::VisitFile, this)));
  }
  return false;
}

absl::StatusOr<bool> ExpiryScan::NeedsCandidatesFrom(uint64_t order_ns) const {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t limit, SizeLimit());
  if (limit == 0 || (!has_all_oldest_ && oldest_.front().order_ns < order_ns)) return false;
  uint64_t bytes = plan_.left.bytes + rotated_.bytes();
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
  has_linked_rotated_file_ |= file.attributes().rotated() && file.attributes().nlink() > 1;
  // A service can keep a rotated file open for years, and its appends go to the current file.
  const InodeId log = file.attributes().rotated() ? InodeId() : LogIdOf(file.attributes());
  const bool is_open =
      log && (options_.is_open(inode) ||
              (log != inode && options_.is_open_to_append && options_.is_open_to_append(log)));
  // Its age is unknown until `put` has dated it, so no other file may go to make room for it.
  if (is_open && IsPartialUpload(file, name)) return absl::OkStatus();
  // The treatment costs more reads than the rest, and matters only for a file that may be due.
  const bool may_be_due = rule_.rule.above_bytes() != 0
                              ? !tail || options_.tail_lengths != nullptr
                              : !tail && IsDueByAge(file, rule_.rule, options_.time_ns);
  APPENDFS_ASSIGN_OR_RETURN(
      const ExpiryTreatment treatment,
      may_be_due ? ChooseExpiryTreatment(*tables_, directory, name, file, options_.time_ns)
                 : ExpiryTreatment{ExpiryTreatment::Kind::kRemove});
  // The treatment of a growing file is not settled, because its size is unknown.
  const bool is_spared = !tail && treatment.kind == ExpiryTreatment::Kind::kKeep;
  const bool is_kept_open = is_open && options_.is_kept_open(log);
  const bool is_old =
      !tail && !is_retained && !is_spared && IsDueByAge(file, rule_.rule, options_.time_ns);
  ExpiryCandidate entry{.parent = InodeId(directory.attributes().inode()),
                        .inode = inode,
                        .log = log,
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
  if (is_first_link) {
    AddFile(plan_.left, entry.bytes);
    if (is_old) ++plan_.open_and_due;
    if (is_spared && entry.bytes != 0 && !is_open && !is_retained &&
        IsDueByAge(file, rule_.rule, options_.time_ns))
      AddFile(plan_.not_rotated, entry.bytes);
    if (is_retained || is_kept_open || tail || (is_spared && entry.bytes != 0))
      AddFile(is_retained ? plan_.retained : plan_.open, entry.bytes);
  }
  if (rule_.rule.above_bytes() == 0) return absl::OkStatus();
  const bool is_removable = !is_retained && !is_kept_open && !is_spared;
  const bool is_dated_copy = file.attributes().mtime_set_ns() >= file.first_chunk_ns() &&
                             entry.order_ns < file.first_chunk_ns();
  // No younger file may go in place of a rotated file whose last chunk is just being sealed, or of
  // an old copy whose last chunk is still open.
  entry.awaits_rest = tail && is_dated_copy && !options_.tail_lengths;
  if ((!tail || file.attributes().rotated() || entry.awaits_rest) && is_removable &&
      entry.bytes != 0) {
    has_all_oldest_ &= KeepOldest(oldest_, std::move(entry));
  } else if (tail && options_.tail_lengths && is_first_link && growing_.size() < kMaxGrowingFiles) {
    if (!is_dated_copy) entry.order_ns = UINT64_MAX;
    growing_.push_back({std::move(entry), *std::move(tail), is_removable});
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> ExpiryScan::WaitsForUpload(const ExpiryCandidate& file) {
  if (!options_.must_wait) return false;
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
  const std::vector<uint64_t> lengths = options_.tail_lengths(tails);
  for (size_t i = 0; i < lengths.size(); ++i) {
    ExpiryCandidate& file = growing_[i].file;
    const uint64_t bytes = std::max(file.bytes, tails[i].base_offset() + lengths[i]);
    plan_.left.bytes += bytes - file.bytes;
    file.bytes = bytes;
    if (growing_[i].is_removable && bytes != 0)
      has_all_oldest_ &= KeepOldest(oldest_, std::move(file));
  }
  growing_.clear();
}

absl::StatusOr<ExpiryPlan> ExpiryScan::Finish() {
  plan_.left.files += rotated_.files();
  plan_.left.bytes += rotated_.bytes();
  AddGrowingFiles();
  std::ranges::sort_heap(plan_.due, IsOlder);
  std::ranges::sort_heap(oldest_, IsOlder);
  if (PLANTED(kExpireCountsTrash))
    plan_.left.bytes = PoliciesFor(*tables_, rule_.directory)->front().used_bytes();
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t limit, SizeLimit());
  InodeId previous;
  std::optional<uint64_t> deferred_bytes;  // of the youngest file that only a later scan can remove
  for (ExpiryCandidate& file : oldest_) {
    if (file.inode != previous) {
      if (plan_.left.bytes <= limit) break;
      const bool is_deferred = file.rotation_rule_id != 0 || file.awaits_rest;
      // That scan must still find the older file due, or it would outlive this one.
      if (!is_deferred && deferred_bytes && options_.must_wait &&
          plan_.left.bytes + *deferred_bytes <= limit + file.bytes)
        return std::move(plan_);
      if (is_deferred) deferred_bytes = file.bytes;
      AddFile(plan_.by_size, file.bytes);
      --plan_.left.files;
      plan_.left.bytes -= file.bytes;
    }
    previous = file.inode;
    APPENDFS_ASSIGN_OR_RETURN(const bool waits, WaitsForUpload(file));
    if (waits || file.awaits_rest ||
        (options_.must_wait && file.log && options_.must_wait(file.log)))
      continue;
    file.by_size = true;
    plan_.due.push_back(std::move(file));
  }
  const bool is_above = limit != 0 && plan_.left.bytes > limit;
  plan_.more_by_size = is_above && !has_all_oldest_;
  plan_.is_blocked = is_above && has_all_oldest_ && plan_.left.bytes > rule_.rule.above_bytes();
  return std::move(plan_);
}

}  // namespace appendfs
