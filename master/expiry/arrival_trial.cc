#include "master/expiry/arrival_trial.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/util/units.h"
#include "master/expiry/rule_scan.h"
#include "master/state/append_time.h"
#include "master/state/ops/namespace_state_machine.h"
#include "master/state/quotas.h"
#include "master/tables/layout.h"
#include "master/tables/overlay.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// Returns the size limit over a file that has a name in `parent`, or over the contents of a
// directory.
absl::StatusOr<std::optional<AppliedLimit>> SizeLimitOver(const KeyValueReader& tables,
                                                          const v1::InodeRecord& record,
                                                          InodeId parent) {
  const v1::Attributes& attributes = record.attributes();
  if (attributes.nlink() == 0) return std::nullopt;
  const InodeId directory =
      attributes.type() == v1::DIRECTORY ? InodeId(attributes.inode()) : parent;
  auto limit = FindLimit(tables, directory, ExpiryLimit::kSize);
  // The directory in which a file last got a name may be unknown, or gone with that name.
  if (HasReason(limit.status(), v1::NO_ENTRY)) return std::nullopt;
  return limit;
}

// Returns true if the usage that the quota of `directory` has counted is at most `bytes`. It
// includes the trash and nested rules, so the files under a size limit cannot have more.
absl::StatusOr<bool> IsKnownToFit(const KeyValueReader& tables, InodeId directory, uint64_t bytes) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(tables, directory));
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, record));
  APPENDFS_ASSIGN_OR_RETURN(const bool is_counting, IsCounting(tables, directory));
  return record.own_quota() != 0 && !is_counting && policy.used_bytes() <= bytes;
}

// Returns true if the limit removes nothing from its tree, as far as is known without a scan.
absl::StatusOr<bool> HasRoom(const KeyValueReader& tables, const AppliedLimit& limit) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t total, EffectiveSizeLimit(tables, limit.rule));
  const uint64_t each = limit.rule.rule.each_bytes();
  APPENDFS_ASSIGN_OR_RETURN(const bool all_fit,
                            IsKnownToFit(tables, limit.rule.directory, std::max(total, each)));
  if (all_fit || limit.tree == limit.rule.directory) return all_fit;
  if (each != 0) return IsKnownToFit(tables, limit.tree, each);
  // A fleet is usually at its limit, but no host's share is less than an equal part of it.
  uint64_t shares = 1;
  APPENDFS_RETURN_IF_ERROR(ForEachPolicy(tables, [&](uint64_t, const v1::QuotaRecord& policy) {
    shares += policy.host_directory() ? 1 : 0;
  }));
  return IsKnownToFit(tables, limit.tree, total / shares);
}

}  // namespace

bool ArrivalTrial::IsNeededFor(const v1::MetaOp& op) {
  return op.has_link() || op.has_restore_trash() || op.set_attributes().has_mtime_ns() ||
         op.rename().parent() != op.rename().new_parent();
}

absl::StatusOr<ArrivalTrial> ArrivalTrial::Begin(std::shared_ptr<const KeyValueReader> before,
                                                 v1::MetaOp op, uint64_t now_ns) {
  ArrivalTrial trial;
  APPENDFS_ASSIGN_OR_RETURN(const bool has_rules, MayHaveExpiryRules(*before));
  if (!has_rules) return trial;
  op.set_now_ns(now_ns);
  const auto after = std::make_shared<Overlay>(before.get());
  APPENDFS_ASSIGN_OR_RETURN(const v1::MetaResult result, NamespaceStateMachine().Apply(op, *after));
  if (after->empty()) return trial;
  trial.op_ = op;
  trial.before_ = std::move(before);
  trial.after_ = after;
  trial.restored_path_ = result.restored().path();
  const v1::RenameRequest& rename = op.rename();
  const auto add = [&trial](uint64_t inode, uint64_t from = 0) {
    return inode == 0 ? absl::OkStatus() : trial.AddIfArrived(InodeId(inode), InodeId(from));
  };
  for (const uint64_t inode :
       {op.link().inode(), op.set_attributes().inode(), result.restored().inode()})
    APPENDFS_RETURN_IF_ERROR(add(inode));
  APPENDFS_RETURN_IF_ERROR(add(result.rename().inode(), rename.parent()));
  if (rename.exchange())
    APPENDFS_RETURN_IF_ERROR(add(result.rename().replaced_inode(), rename.new_parent()));
  return trial;
}

absl::Status ArrivalTrial::AddIfArrived(InodeId inode, InodeId from) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord was, GetInodeOrTrashed(*before_, inode));
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord now, GetInode(*after_, inode));
  const bool is_file = now.attributes().type() == v1::REGULAR;
  if (!is_file && now.attributes().type() != v1::DIRECTORY) return absl::OkStatus();
  const InodeId parent(is_file ? now.directory() : now.attributes().parent());
  APPENDFS_ASSIGN_OR_RETURN(auto limit, SizeLimitOver(*after_, now, parent));
  if (!limit) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const auto old_limit,
                            SizeLimitOver(*before_, was, from ? from : InodeId(was.directory())));
  // A link leaves the file charged to the directory of its first name.
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(*after_, parent));
  const bool is_charged = now.quota() == QuotaBelow(directory);
  const bool is_new =
      !old_limit || old_limit->tree != limit->tree || (op_.has_link() && !is_charged);
  // `cp -p` and rsync name a file while it is new, and then set its date.
  const bool is_backdated = is_file && LastWrittenNs(now) < LastWrittenNs(was);
  if (!is_new && !is_backdated) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const auto tail, GrowingTail(*after_, now));
  if (tail || BytesCharged(now) != 0 || !is_file)
    arrivals_.push_back({std::move(now), *std::move(limit), tail.has_value(), is_charged});
  return absl::OkStatus();
}

absl::Status ArrivalTrial::Check(const TailLengths& tail_lengths) const {
  for (const Arrival& arrival : arrivals_) APPENDFS_RETURN_IF_ERROR(Check(arrival, tail_lengths));
  return absl::OkStatus();
}

absl::Status ArrivalTrial::Check(const Arrival& arrival, const TailLengths& tail_lengths) const {
  const v1::Attributes& attributes = arrival.record.attributes();
  // The command has its copies open, and a log that is open will be rotated, so all files count.
  ExpiryScan::Options options{
      .time_ns = op_.now_ns(), .is_open = [](InodeId) { return false; }, .is_preview = true};
  if (arrival.is_growing || attributes.type() == v1::DIRECTORY) {
    options.tail_lengths = tail_lengths;
  } else if (arrival.is_charged) {
    APPENDFS_ASSIGN_OR_RETURN(const bool has_room, HasRoom(*after_, arrival.limit));
    if (has_room) return absl::OkStatus();
  }
  RuleScan scan(after_, arrival.limit.rule, std::move(options));
  APPENDFS_ASSIGN_OR_RETURN(const ExpiryPlan plan, scan.Run([] { return false; }));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t began_ns, ImportBeganNs(arrival.record));
  const v1::ExpiryRule& rule = arrival.limit.rule.rule;
  absl::Status status;
  for (const ExpiryCandidate& due : plan.due) {
    if (!due.by_size) continue;
    if (due.inode == InodeId(attributes.inode())) return NoRoomError(rule, true);
    APPENDFS_ASSIGN_OR_RETURN(const auto limit, FindLimit(*after_, due.parent, ExpiryLimit::kSize));
    if (!limit || limit->tree != arrival.limit.tree) continue;
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInode(*after_, due.inode));
    if (std::max({LastAppendNs(file), file.arrived_ns(), limit->arrived_ns}) > began_ns)
      status = NoRoomError(rule, attributes.type() == v1::DIRECTORY);
  }
  return status;
}

// Only a restore has a path in its message, because a guest may not know those above its directory.
absl::Status ArrivalTrial::NoRoomError(const v1::ExpiryRule& rule, bool is_removed_itself) const {
  const bool is_restore = op_.has_restore_trash();
  return MakeError(v1::QUOTA_EXCEEDED,
                   StrCat("the size limit of ", BytesToString(OwnLimit(rule, ExpiryLimit::kSize)),
                          rule.each_bytes() == 0 ? "" : " for each directory", " has no room for ",
                          is_restore ? StrCat("'", ToValidUtf8(restored_path_), "'") : "it",
                          ", and would delete ",
                          is_removed_itself ? "it" : "files that were copied or moved there",
                          " at once: choose another directory", is_restore ? " with --to" : "",
                          ", or have an operator raise the limit with 'appendfs expire --above'"));
}

// A new backup may displace an old one, which was there before the new one was written.
absl::StatusOr<uint64_t> ArrivalTrial::ImportBeganNs(const v1::InodeRecord& arrival) const {
  if (arrival.attributes().type() == v1::DIRECTORY)
    return std::min(arrival.attributes().mtime_ns(), op_.now_ns() - 1);
  const uint64_t written_ns = LastWrittenNs(arrival);
  APPENDFS_ASSIGN_OR_RETURN(const auto was, FindInode(*before_, InodeId(op_.link().inode())));
  if (!was || !was->unnamed()) return written_ns;
  // `appendfs put` writes its files one after the other, in one session.
  const ClientId client(op_.link().mutation().client_id());
  APPENDFS_ASSIGN_OR_RETURN(
      const auto session,
      GetRecord<v1::SessionRecord>(*before_, Table::kSessions, layout::IdKey(client)));
  return session ? std::min(written_ns, session->opened_ns()) : written_ns;
}

}  // namespace appendfs
