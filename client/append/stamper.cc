#include "client/append/stamper.h"

#include <algorithm>
#include <chrono>

#include "common/agreed_clock.h"
#include "common/stamps.h"

namespace appendfs {

std::string Stamper::ForSending(std::span<const AppendCompletion::Record> records, uint64_t bytes) {
  const Origin origin = origin_ ? origin_() : Origin();
  return origin.agreed_ns && !origin.is_in_doubt ? Encode(records, bytes, *origin.agreed_ns) : "";
}

std::string Stamper::ForSpool(std::span<const AppendCompletion::Record> records, uint64_t bytes,
                              WriteTime& written) {
  if (!origin_) return "";
  const Origin origin = origin_();
  written.is_by_own_clock = !origin.agreed_ns || origin.is_in_doubt;
  return Encode(records, bytes, written.is_by_own_clock ? origin.own_ns : *origin.agreed_ns);
}

std::string Stamper::FromSpool(const std::string& stamps, uint64_t bytes,
                               const WriteTime& written) const {
  const Origin origin = origin_ ? origin_() : Origin();
  if (!origin.agreed_ns) return "";
  if (!written.is_by_own_clock) return stamps;
  const auto ahead_of = [&written](uint64_t origin_ns) {
    return Duration(static_cast<int64_t>(written.wall_ns - origin_ns)) - written.monotonic;
  };
  const Duration error = ahead_of(*origin.agreed_ns);
  if (std::chrono::abs(error) <= AgreedClock::kMaxSkew) return stamps;
  // They are from after the jump, which may have been the whole cluster's.
  if (origin.is_in_doubt && std::chrono::abs(ahead_of(origin.own_ns)) <= AgreedClock::kMaxSkew)
    return "";
  const auto error_ms = static_cast<uint64_t>(error / std::chrono::milliseconds(1));
  return ChangeStamps(stamps, bytes, [error_ms](uint64_t ms) { return ms - error_ms; });
}

std::string Stamper::Encode(std::span<const AppendCompletion::Record> records, uint64_t bytes,
                            uint64_t origin_ns) {
  // A small step back comes from the clocks, and would swap a writer's lines in a merge.
  constexpr uint64_t kMaxIgnoredStepMs = 2000;
  StampWriter stamps;
  uint64_t begin = 0;
  const auto add = [&](uint64_t start, Duration written_at) {
    const uint64_t ms = (origin_ns + static_cast<uint64_t>(written_at.count())) / 1'000'000;
    if (ms <= last_ms_ && last_ms_ - ms < kMaxIgnoredStepMs) return;
    if (start > begin) stamps.Add(start - std::exchange(begin, start), last_ms_);
    last_ms_ = ms;
  };
  for (const AppendCompletion::Record& record : records) {
    if (record.parts.empty()) add(record.start, record.queued_at);
    for (const RecordPart& part : record.parts)
      add(record.start + part.start, std::min(part.written_at, record.queued_at));
  }
  stamps.Add(bytes - begin, last_ms_);
  return std::move(stamps).Take();
}

}  // namespace appendfs
