#pragma once

#include <algorithm>
#include <cstdint>

#include "proto/meta_log.pb.h"

namespace appendfs {

// Returns the time of the file's last append that the master knows of, or else of its creation. A
// new chunk starts from this time, so that append times never decrease within a file. Unlike the
// mtime, utimens does not affect it.
inline uint64_t LastAppendNs(const v1::InodeRecord& file) {
  return file.attributes().mtime_set_ns() == 0 ? file.attributes().mtime_ns() : file.appended_ns();
}

// Returns true if a wrong clock has stamped `time_ns`, or has been set back since. The margin
// covers the servers' usual skew.
inline bool IsInFuture(uint64_t time_ns, uint64_t now_ns) {
  return time_ns > now_ns + 5'000'000'000;
}

// Returns the time from which the appends to the file's next chunk count. A first chunk has no
// order of times to keep, so it does not inherit a time from the future.
inline uint64_t NextChunkTimeNs(const v1::InodeRecord& file, uint64_t now_ns) {
  return file.chunk_count() == 0 && IsInFuture(LastAppendNs(file), now_ns) ? now_ns
                                                                           : LastAppendNs(file);
}

// Dates an empty file as if it had been created at `time_ns`.
inline void ResetTimes(v1::InodeRecord& file, uint64_t time_ns) {
  v1::Attributes& attributes = *file.mutable_attributes();
  attributes.set_atime_ns(time_ns);
  attributes.set_mtime_ns(time_ns);
  attributes.set_ctime_ns(time_ns);
  attributes.clear_mtime_set_ns();
  file.clear_appended_ns();
}

inline void RaiseDelay(v1::InodeRecord& file, uint32_t seconds) {
  if (seconds > file.attributes().delay_seconds())
    file.mutable_attributes()->set_delay_seconds(seconds);
}

// Returns the delay of a file together with the earlier files of its log.
inline uint32_t DelayOfLog(const v1::Attributes& file) {
  return std::max(file.delay_seconds(), file.log_delay_seconds());
}

// Updates a file's times for an append at `appended_ns`, unless utimens was called later.
inline void AdvanceTimes(v1::InodeRecord& file, uint64_t appended_ns) {
  v1::Attributes& attributes = *file.mutable_attributes();
  attributes.set_ctime_ns(std::max(attributes.ctime_ns(), appended_ns));
  if (appended_ns <= attributes.mtime_set_ns()) {
    file.set_appended_ns(std::max(file.appended_ns(), appended_ns));
    return;
  }
  bool was_set = attributes.mtime_set_ns() != 0;
  attributes.set_mtime_ns(was_set ? appended_ns : std::max(attributes.mtime_ns(), appended_ns));
  attributes.clear_mtime_set_ns();
  file.clear_appended_ns();
}

}  // namespace appendfs
