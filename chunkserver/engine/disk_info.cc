#include "chunkserver/engine/disk_info.h"

#include "common/utf8.h"

namespace appendfs {

v1::DiskInfo ToProto(const DiskState& disk) {
  v1::DiskInfo to;
  to.set_directory(ToValidUtf8(disk.directory));
  to.set_id(disk.id);
  to.set_capacity_bytes(disk.total_bytes);
  to.set_available_bytes(disk.available_bytes);
  to.set_total_inodes(disk.total_inodes);
  to.set_available_inodes(disk.available_inodes);
  to.set_chunks(disk.chunks);
  to.set_compressed_bytes(disk.compressed_bytes);
  to.set_plain_bytes(disk.plain_bytes);
  to.set_failure(ToValidUtf8(disk.failure));
  to.set_draining(disk.draining);
  to.set_position(disk.position);
  to.set_obstacle(ToValidUtf8(disk.drain_blocker));
  v1::ScrubInfo& scrub = *to.mutable_scrub();
  scrub.set_checked_ns(disk.scrub.checked_ns);
  scrub.set_finished_ns(disk.scrub.finished_ns);
  scrub.set_last_damaged(disk.scrub.last_damaged);
  scrub.set_pass_ns(disk.scrub.pass_ns);
  scrub.set_done_bytes(disk.scrub.done_bytes);
  scrub.set_left_bytes(disk.scrub.left_bytes);
  scrub.set_damaged(disk.scrub.damaged);
  return to;
}

}  // namespace appendfs
