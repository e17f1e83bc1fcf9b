#include "master/rotation/rotation_scan.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "common/log_chain.h"
#include "master/state/append_time.h"
#include "master/state/expiry_rules.h"
#include "master/state/quotas.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// To the master, `cp big a.log` looks like `service > a.log`, except that a copy is fast and ends.
// So a new file that has grown at this average rate may be a copy.
constexpr double kMinCopyBytesPerSecond = 256 << 10;
// A log can be as fast, so a copy gets a second for each MiB of the size limit, within these
// bounds.
constexpr uint64_t kMinCopySeconds = 60, kMaxCopySeconds = 15 * 60;

uint64_t SizeLimitOf(const v1::RotationRule& rule) {
  return rule.above_bytes() == 0 ? UINT64_MAX : rule.above_bytes();
}

// Returns true if a file that has received `size` bytes between the two times may be a copy.
bool MayBeCopy(const v1::RotationRule& rule, uint64_t size, uint64_t from_ns, uint64_t to_ns) {
  uint64_t max_seconds = std::clamp(SizeLimitOf(rule) >> 20, kMinCopySeconds, kMaxCopySeconds);
  if (rule.every_seconds() != 0) max_seconds = std::min(max_seconds, rule.every_seconds());
  // A clock that was set back must not suspend the rotation.
  const double seconds =
      static_cast<double>(std::max(from_ns, to_ns) - std::min(from_ns, to_ns)) / 1e9;
  return seconds < static_cast<double>(max_seconds) &&
         seconds * kMinCopyBytesPerSecond < static_cast<double>(size);
}

// Returns true for the hidden name of rsync's copy, and for that of an archive or a compressed
// file, which is unreadable in pieces.
bool IsNamedLikeCopy(std::string_view name) {
  constexpr std::string_view kSuffixes[] = {".gz",  ".tgz", ".zst", ".xz", ".bz2",
                                            ".lz4", ".zip", ".7z",  ".tar"};
  return name.starts_with('.') ||
         std::ranges::any_of(kSuffixes, [name](auto suffix) { return name.ends_with(suffix); });
}

}  // namespace

RotationScan::RotationScan(std::shared_ptr<const KeyValueReader> tables, DirectoryRotation rule,
                           Options options)
    : tables_(std::move(tables)),
      rule_(std::move(rule)),
      options_(std::move(options)),
      size_limit_bytes_(OwnLimit(options_.size_limit, ExpiryLimit::kSize)),
      walk_(*tables_, HasRotationLimits(rule_.rule) ? rule_.directory : InodeId(),
            /*on_indexed=*/nullptr, std::bind_front(&RotationScan::HasOwnRule, this)) {}

absl::StatusOr<bool> RotationScan::HasOwnRule(const v1::InodeRecord& directory,
                                              const v1::QuotaRecord& pattern) const {
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(*tables_, directory));
  const auto has_rule = [this](const v1::QuotaRecord& nearer) {
    if (size_limit_bytes_ == 0) return nearer.has_rotation();
    return nearer.has_expiry() && !InheritsLimit(nearer.expiry(), ExpiryLimit::kSize);
  };
  return has_rule(policy) || has_rule(pattern);
}

absl::StatusOr<bool> RotationScan::Step() {
  APPENDFS_ASSIGN_OR_RETURN(const bool is_complete,
                            walk_.Step(std::bind_front(&RotationScan::VisitFile, this)));
  APPENDFS_RETURN_IF_ERROR(CheckGrowingLogs());
  return is_complete;
}

absl::Status RotationScan::VisitFile(const v1::InodeRecord& directory, const std::string& name,
                                     InodeId inode) {
  const v1::RotationRule& rule = rule_.rule;
  const bool is_beside_limits = options_.size_limit.each_bytes() != 0 &&
                                InodeId(directory.attributes().inode()) == rule_.directory;
  if (is_beside_limits || !MatchesRotationRule(rule, name)) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInode(*tables_, inode));
  if (absl::Status is_log = CheckIsLog(*tables_, file, name); !is_log.ok())
    return HasReason(is_log, v1::NOT_PERMITTED) ? absl::OkStatus() : is_log;
  ++plan_.logs;
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::Chunk> tail, GrowingTail(*tables_, file));
  if (!tail && BytesCharged(file) == 0) return absl::OkStatus();

  v1::RotateOp op;
  op.set_parent(directory.attributes().inode());
  op.set_name(name);
  op.set_inode(inode.value());
  op.set_rule_id(rule.id());
  const uint64_t period_ns =
      rule.every_seconds() == 0 ? 0 : PeriodStartNs(rule.every_seconds(), options_.time_ns);
  const bool is_old = file.first_chunk_ns() < period_ns ||
                      (period_ns != 0 && IsInFuture(file.first_chunk_ns(), options_.time_ns));
  const uint64_t size = BytesCharged(file), limit = SizeLimitOf(rule);
  // A file that is idle and closed may be a finished log with a date in its name, but a successor
  // is not. Waiting for its next append would put two periods into the file of a daily job.
  const bool is_log = IsContinuedLog(file, InodeId(op.parent()), name) ||
                      (is_old && LastAppendNs(file) >= period_ns &&
                       !MayBeCopy(rule, size, file.first_chunk_ns(), LastAppendNs(file)));
  if (is_log && (is_old || size > limit)) return AddDue(std::move(op));
  Candidate candidate{.op = std::move(op),
                      .size = size,
                      .first_chunk_ns = file.first_chunk_ns(),
                      .is_old = is_old,
                      .is_log = is_log};
  if (!tail) {
    // Watching every finished file of earlier periods would cost too much memory.
    const bool may_be_due = size > limit || (is_old && options_.is_open_to_append(inode));
    return may_be_due ? Decide(std::move(candidate)) : absl::OkStatus();
  }
  if (is_old || tail->base_offset() + tail->capacity() > limit)
    growing_.push_back({std::move(candidate), *std::move(tail)});
  return absl::OkStatus();
}

absl::Status RotationScan::CheckGrowingLogs() {
  if (growing_.empty()) return absl::OkStatus();
  std::vector<GrowingLog> logs = std::exchange(growing_, {});
  std::vector<v1::Chunk> tails;
  tails.reserve(logs.size());
  for (const GrowingLog& log : logs) tails.push_back(log.tail);
  const auto lengths = options_.tail_lengths(tails);
  for (size_t i = 0; i < lengths.size(); ++i) {
    Candidate& file = logs[i].file;
    file.size = std::max(file.size, tails[i].base_offset() + lengths[i].value_or(0));
    file.is_size_known = lengths[i].value_or(0) != 0;
    APPENDFS_RETURN_IF_ERROR(Decide(std::move(file)));
  }
  return absl::OkStatus();
}

absl::Status RotationScan::Decide(Candidate file) {
  const InodeId inode(file.op.inode());
  const bool is_over_limit = file.is_old || file.size > SizeLimitOf(rule_.rule);
  if (file.is_log) return is_over_limit ? AddDue(std::move(file.op)) : absl::OkStatus();
  // A copy is not watched either, or its last bytes would count as growth at the next scan.
  const bool may_be_copy = MayBeCopy(rule_.rule, file.size, file.first_chunk_ns, options_.time_ns);
  // A size limit cannot keep a file that is larger than itself.
  if (size_limit_bytes_ == 0
          ? may_be_copy
          : (may_be_copy || IsNamedLikeCopy(file.op.name())) && file.size <= size_limit_bytes_)
    return absl::OkStatus();
  // A program that opens its log for each line is rarely caught with the file open.
  const auto before = options_.watched_sizes.find(inode);
  const bool is_watched = before != options_.watched_sizes.end();
  const bool has_grown = is_watched && file.size > before->second;
  const bool is_due = is_over_limit && (has_grown || options_.is_open_to_append(inode));
  // A file that is due keeps its earlier size, so that it stays due if its rotation fails.
  if (is_watched && (is_due || !has_grown))
    plan_.watched_sizes[inode] = before->second;
  else if (file.is_size_known)
    plan_.watched_sizes[inode] = file.size;
  return is_due ? AddDue(std::move(file.op)) : absl::OkStatus();
}

// The obstacles are checked here, because a rotation that is refused has sealed a chunk for
// nothing.
absl::Status RotationScan::AddDue(v1::RotateOp op) {
  if (size_limit_bytes_ != 0) {
    APPENDFS_ASSIGN_OR_RETURN(const auto own, NearestRotationRule(*tables_, InodeId(op.parent())));
    if (own && !HasRotationLimits(own->rule)) return absl::OkStatus();
  }
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory,
                            GetDirectory(*tables_, InodeId(op.parent())));
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInode(*tables_, InodeId(op.inode())));
  absl::Status may =
      PlanRotatedName(*tables_, directory, op.name(), file, options_.time_ns).status();
  if (HasReason(may, v1::INPUT_OUTPUT)) return may;
  if (may.ok())
    plan_.due.push_back(std::move(op));
  else
    plan_.blocked.Add(op, may);
  return absl::OkStatus();
}

}  // namespace appendfs
