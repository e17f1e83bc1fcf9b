#include "master/calls/read_as.h"

#include <optional>

#include "common/permissions.h"
#include "common/str_cat.h"
#include "master/tables/records.h"

namespace appendfs {

bool ModeAllows(const v1::Export& guest, const v1::Attributes& node, uint32_t wanted) {
  const struct { uint32_t mode, uid, gid; } fields{node.mode(), node.uid(), node.gid()};
  return !guest.has_read_as() ||
         MayAccess({guest.read_as().uid(), guest.read_as().gid()}, fields, wanted);
}

absl::Status CheckModes(const v1::Export& guest, const KeyValueReader& tables, InodeId inode,
                        uint32_t wanted) {
  for (InodeId at = inode; guest.has_read_as() && at; wanted = kMaySearch) {
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::InodeRecord> record, FindInode(tables, at));
    if (!record) break;
    const v1::Attributes& node = record->attributes();
    if (at != inode && !ModeAllows(guest, node, wanted))
      return MakeError(v1::NO_ENTRY, StrCat("inode ", inode, ": no such file or directory"));
    if (!ModeAllows(guest, node, wanted))
      return MakeError(v1::ACCESS_DENIED,
                       StrCat("permission denied for ", guest.read_as().uid(), ":",
                              guest.read_as().gid(), ", as which this identity reads"));
    if (at.value() == guest.directory() || at == kRootInode) break;
    at = InodeId(node.type() == v1::DIRECTORY ? node.parent() : record->directory());
  }
  return absl::OkStatus();
}

uint32_t ModeShownToReader(const v1::Export& guest, const v1::Attributes& node) {
  uint32_t mode = node.mode();
  for (const uint32_t right : {kMayRead, kMaySearch})
    if (right == kMayRead || node.type() == v1::DIRECTORY)
      mode = ModeAllows(guest, node, right) ? mode | right * 0111 : mode & ~(right * 0111);
  return mode;
}

}  // namespace appendfs
