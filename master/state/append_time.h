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
