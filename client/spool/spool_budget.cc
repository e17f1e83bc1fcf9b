#include "client/spool/spool_budget.h"

#include <algorithm>

#include "absl/numeric/int128.h"
#include "client/fair_share.h"
#include "client/spool/journal_format.h"

namespace appendfs {
namespace {

constexpr uint64_t kMaxBytesLeftFree = 1ull << 30, kMaxInodesLeftFree = 1024;
// Space is freed only in whole segments, so one must be much smaller than the reserve.
constexpr uint64_t kMinSegments = 32;
constexpr uint64_t kMinSegmentBytes = 64 << 10;  // unless the limit itself is tiny
// Bounds on what a log over its share may have in flight. An appender delays smaller batches.
constexpr uint64_t kMinDirectBytes = 128 << 10, kMaxDirectBytes = 1 << 20;

uint64_t Excess(uint64_t value, uint64_t limit) { return value - std::min(value, limit); }

// Returns how much of the disk a spool that has `own` of it may use in total. A host whose disk is
// nearly full needs a spool too, so the spool may always take half of what other programs leave.
uint64_t UsablePartOf(SpoolBudget::DiskSpace disk, uint64_t own, uint64_t max_left_free) {
  if (disk.total == 0) return UINT64_MAX;
  const uint64_t all = std::max(own + disk.available, disk.available);  // the sum can overflow
  return all - std::min({disk.total / 20, max_left_free, all / 2});
}

}  // namespace

SpoolBudget::SpoolBudget(const SpoolOptions& options, const Usage& usage, DiskSpace bytes,
                         DiskSpace inodes)
    : limit_bytes_(options.limit_bytes),
      used_bytes_(usage.record_bytes),
      available_bytes_(bytes.total == 0 ? UINT64_MAX : bytes.available) {
  // The reserve files have a minimum size, and would leave nothing of a very small spool.
  capacity_ = std::min(limit_bytes_ - std::min(usage.other_bytes, limit_bytes_ / 2),
                       UsablePartOf(bytes, used_bytes_, kMaxBytesLeftFree));
  segment_bytes_ = std::min({options.segment_bytes, limit_bytes_ / kMinSegments,
                             std::max(capacity_ / kMinSegments, kMinSegmentBytes)});
  const uint64_t files = UsablePartOf(inodes, usage.record_files, kMaxInodesLeftFree);
  const uint64_t new_files = Excess(files, usage.record_files);
  if (new_files <= capacity_ / std::max<uint64_t>(segment_bytes_, 1))
    capacity_ = std::min(capacity_, used_bytes_ + new_files * segment_bytes_);
  allows_refused_file_ = usage.record_files < CommonPartOf(files);
}

bool SpoolBudget::FitsCommonPart(const Write& write) const {
  return used_bytes_ + write.queued_by_all + write.bytes <= CommonPartOf(capacity_);
}

SpoolBudget::Admission SpoolBudget::Admit(const Holding& log, const Write& write) const {
  if (FitsCommonPart(write)) return Admission::kAccept;
  // Large logs exceed the common part if the capacity has shrunk, for example. Their records cannot
  // be dropped, and quiet logs must not pay for them.
  const uint64_t used = Excess(used_bytes_, Excess(large_bytes_, CommonPartOf(capacity_)));
  const uint64_t free = std::min(Excess(capacity_, used), available_bytes_ / 2);
  const uint64_t reserve = std::min(capacity_ / 8, available_bytes_ / 2);
  // A storm over many files gets a share for each, so logs at a quota leave half to the others.
  const uint64_t for_others = write.is_at_quota ? reserve / 2 : 0;
  if (FitsReserve(reserve - for_others, Excess(free, write.queued_by_all + for_others),
                  log.bytes + write.queued_by_log, write.bytes))
    return Admission::kAccept;
  if (log.refused_bytes > limit_bytes_ / 8 && !write.has_name) return Admission::kReject;
  const uint64_t direct_bytes = std::clamp(limit_bytes_ / 128, kMinDirectBytes, kMaxDirectBytes);
  // Other programs have filled the disk. Memory still bridges a short outage for quiet logs.
  if (available_bytes_ < kMinSegmentBytes &&
      log.bytes + write.queued_by_log + write.bytes <= direct_bytes)
    return Admission::kAccept;
  // Many logs together must not have the reserve in flight when an outage begins.
  if (Excess(write.queued_by_all, write.unwritten) >=
      Excess(CommonPartOf(capacity_), used_bytes_) + 2 * direct_bytes)
    return Admission::kWait;
  return write.queued_by_log == 0 || write.queued_by_log + write.bytes <= direct_bytes
             ? Admission::kOnlyDirect
             : Admission::kWait;
}

uint64_t SpoolBudget::RoomFor(uint64_t bytes, uint64_t batches) const {
  const uint64_t free = Excess(capacity_, used_bytes_);
  if (bytes == 0) return free;
  // A batch that is synced alone has its own header, and the mark that begins the write.
  const uint64_t stored = bytes + batches * 2 * spool_format::kRecordHeaderBytes;
  return bytes + static_cast<uint64_t>(absl::uint128(free) * bytes / stored);
}

bool SpoolBudget::NeedsCompaction(uint64_t dead_bytes) const {
  // Without a lower bound, the headers of the segments alone could keep compaction going.
  constexpr uint64_t kMinDeadBytes = 4096;
  return used_bytes_ >= CommonPartOf(capacity_) &&
         dead_bytes >= std::max({capacity_ / 16, 2 * segment_bytes_, kMinDeadBytes});
}

}  // namespace appendfs
