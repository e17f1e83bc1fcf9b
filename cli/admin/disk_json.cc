#include "cli/admin/disk_json.h"

#include "absl/strings/str_format.h"
#include "cli/support/format.h"

namespace appendfs::cli {
namespace {

Json TimeOrNull(uint64_t time_ns) { return time_ns == 0 ? Json() : Json(IsoTime(time_ns)); }

Json ToJson(const v1::ScrubInfo& scrub) {
  return {{"checked", TimeOrNull(scrub.checked_ns())},
          {"finished", TimeOrNull(scrub.finished_ns())},
          {"last_damaged", scrub.last_damaged()},
          {"pass_began", TimeOrNull(scrub.pass_ns())},
          {"read_bytes", scrub.done_bytes()},
          {"left_bytes", scrub.left_bytes()},
          {"damaged", scrub.damaged()}};
}

}  // namespace

Json ToJson(const v1::DiskInfo& disk) {
  return {{"directory", disk.directory()},
          {"id", absl::StrFormat("%016x", disk.id())},
          {"chunks", disk.chunks()},
          {"capacity_bytes", disk.capacity_bytes()},
          {"available_bytes", disk.available_bytes()},
          {"total_inodes", disk.total_inodes()},
          {"available_inodes", disk.available_inodes()},
          {"compressed_bytes", disk.compressed_bytes()},
          {"plain_bytes", disk.plain_bytes()},
          {"failure", disk.failure()},
          {"scrub", ToJson(disk.scrub())}};
}

}  // namespace appendfs::cli
