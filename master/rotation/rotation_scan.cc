#include "master/rotation/rotation_scan.h"

#include <optional>
#include <utility>

#include "common/log_chain.h"
#include "master/state/append_time.h"
#include "master/state/expiry_rules.h"
#include "master/state/quotas.h"
#include "master/tables/records.h"

namespace appendfs {

RotationScan::RotationScan(std::shared_ptr<const KeyValueReader> tables, DirectoryRotation rule,
                           Options options)
    : tables_(std::move(tables)),
      rule_(std::move(rule)),
      options_(std::move(options)),
      walk_(*tables_, HasRotationLimits(rule_.rule) ? rule_.directory : InodeId(),
            [this](const v1::InodeRecord& directory) -> absl::StatusOr<bool> {
              APPENDFS_ASSIGN_OR_RETURN(const auto own_rule, OwnRotationRule(*tables_, directory));
              return own_rule.has_value();
            }) {}

absl::StatusOr<bool> RotationScan::Step() {
  APPENDFS_ASSIGN_OR_RETURN(const bool is_complete,
                            walk_.Step(std::bind_front(&RotationScan::VisitFile, this)));
  APPENDFS_RETURN_IF_ERROR(CheckGrowingLogs());
  return is_complete;
}

absl::Status RotationScan::VisitFile(const v1::InodeRecord& directory, const std::string& name,
                                     InodeId inode) {
  const v1::RotationRule& rule = rule_.rule;
  if (!MatchesRotationRule(rule, name)) return absl::OkStatus();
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
  const bool is_old = file.first_chunk_ns() < period_ns;
  const uint64_t limit = rule.above_bytes() == 0 ? UINT64_MAX : rule.above_bytes();
  // A file that is idle and closed may be a finished log with a date in its name, but a successor
  // is not. Waiting for its next append would put two periods into the file of a daily job.
  const bool is_in_use = LogIdOf(file.attributes()) != inode || LastAppendNs(file) >= period_ns ||
                         options_.is_open_to_append(inode);
  if (BytesCharged(file) > limit || (is_old && is_in_use)) return AddDue(std::move(op));
  if (tail && (is_old || tail->base_offset() + tail->capacity() > limit))
    growing_.push_back({std::move(op), *std::move(tail), is_old});
  return absl::OkStatus();
}

absl::Status RotationScan::CheckGrowingLogs() {
  if (growing_.empty()) return absl::OkStatus();
  std::vector<GrowingLog> logs = std::exchange(growing_, {});
  std::vector<v1::Chunk> tails;
  tails.reserve(logs.size());
  for (const GrowingLog& log : logs) tails.push_back(log.tail);
  const std::vector<uint64_t> lengths = options_.tail_lengths(tails);
  for (size_t i = 0; i < lengths.size(); ++i) {
    if (lengths[i] == 0) continue;
    const InodeId inode(logs[i].op.inode());
    const uint64_t size = tails[i].base_offset() + lengths[i];
    // A program that opens its log for each line is rarely caught with the file open.
    const auto before = options_.watched_sizes.find(inode);
    const bool has_grown = before != options_.watched_sizes.end() && size > before->second;
    if ((logs[i].is_due_if_growing && has_grown) ||
        (rule_.rule.above_bytes() != 0 && size > rule_.rule.above_bytes()))
      APPENDFS_RETURN_IF_ERROR(AddDue(std::move(logs[i].op)));
    else if (logs[i].is_due_if_growing)
      plan_.watched_sizes[inode] = size;
  }
  return absl::OkStatus();
}

// The obstacles are checked here, because a rotation that is refused has sealed a chunk for
// nothing.
absl::Status RotationScan::AddDue(v1::RotateOp op) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory,
                            GetDirectory(*tables_, InodeId(op.parent())));
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInode(*tables_, InodeId(op.inode())));
  absl::Status may =
      options_.has_older_writer(LogIdOf(file.attributes()))
          ? OlderWriterError()
          : PlanRotatedName(*tables_, directory, op.name(), file, options_.time_ns).status();
  if (HasReason(may, v1::INPUT_OUTPUT)) return may;
  if (may.ok())
    plan_.due.push_back(std::move(op));
  else
    plan_.blocked.Add(op, may);
  return absl::OkStatus();
}

}  // namespace appendfs
