#pragma once

#include <cstdint>

#include "client/appendfs.h"
#include "common/str_cat.h"
#include "fuse/files/kernel_names.h"

namespace appendfs::fuse {

// The number of entries to request per page of a directory listing.
inline constexpr uint32_t kListingPageEntries = 1000;

// A change by another client, for which the kernel is to emit inotify events.
struct Event {
  // kEvict emits nothing. It is an ordinary lookup, after which the kernel drops a stale entry.
  enum class Kind : uint32_t { kModify, kCreate, kRename, kRemove, kEvict };

  Kind kind = Kind::kModify;
  FileStatus status;
  EntryName name;      // for kModify, empty if the file has no known name
  EntryName new_name;  // for kRename; for kCreate, where a directory's entry is moved meanwhile
};

// Returns the stand-in for the old name of a renamed or removed file. It is used if another file
// has taken that name and a program of this host is already using it.
inline EntryName PlaceholderName(InodeId directory, InodeId inode) {
  return {directory, StrCat(".appendfs-", inode)};
}

}  // namespace appendfs::fuse
