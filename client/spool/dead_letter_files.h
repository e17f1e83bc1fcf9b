#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "client/spool/reserve_file.h"
#include "client/spool/spooled_paths.h"
#include "common/ids.h"
#include "common/os/file_system.h"
#include "common/status.h"

namespace appendfs {

// Stores records that can never be appended as plain files for operators to inspect: one file per
// inode, with the records concatenated. Owned by a SpoolCore; not thread-safe.
class DeadLetterFiles {
 public:
  DeadLetterFiles(FileSystem& disk, const std::string& spool)
      : disk_(disk),
        spool_(spool),
        paths_(disk, spool),
        reserve_(disk, spool, "room", kReserveBytes) {}

  SpooledPaths& paths() { return paths_; }

  // Reserves a little disk space for when other programs fill the disk. A refused record that
  // cannot be saved stays in the journal and pins everything after it, so the disk would stay full.
  void ReserveSpace() { reserve_.Create(); }
  // Appends `bytes` to the inode's file. They are durable when it returns OK.
  absl::Status Save(InodeId inode, std::string_view bytes);
  std::string PathOf(InodeId inode) const;
  uint64_t files() const;

 private:
  static constexpr uint64_t kReserveBytes = 1 << 20;  // the maximum size of a batch

  std::string Directory() const { return spool_ + "/refused"; }
  absl::Status Write(InodeId inode, std::string_view bytes);

  FileSystem& disk_;
  const std::string spool_;
  SpooledPaths paths_;
  ReserveFile reserve_;
};

}  // namespace appendfs
