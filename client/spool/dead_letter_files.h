#pragma once

#include <cstdint>
#include <map>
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
  static constexpr uint64_t kReserveBytes = 1 << 20;  // the maximum size of a batch
  struct Saved {
    InodeId inode;         // unset if an operator has given the file another name
    std::string log_name;  // see SpooledPaths::NameOf
    uint64_t bytes = 0;
  };

  DeadLetterFiles(FileSystem& disk, const std::string& spool)
      : disk_(disk),
        spool_(spool),
        paths_(disk, spool),
        reserve_(disk, spool, "room", kReserveBytes) {}

  SpooledPaths& paths() { return paths_; }
  const SpooledPaths& paths() const { return paths_; }

  // Reserves a little disk space for when other programs fill the disk. A refused record that
  // cannot be saved stays in the journal and pins everything after it, so the disk would stay full.
  void ReserveSpace() { reserve_.Create(); }
  // Frees that space until the next ReserveSpace. Returns false if it was not reserved.
  bool ReleaseSpace() { return reserve_.Release(); }
  // Appends `bytes` to the inode's file. They are durable when it returns OK.
  absl::Status Save(InodeId inode, std::string_view bytes);
  // Adds a line to the file `lost`. Until an operator removes it, the host counts as one with
  // undelivered records. Logs a failure, because the other records must still be delivered.
  void NoteLoss(std::string_view text) { Note("lost", text); }
  // Like NoteLoss, for records that may have been appended twice.
  void NoteDuplicates(std::string_view text) { Note("duplicates", text); }
  std::string PathOf(InodeId inode) const;
  // Deletes the inode's files durably.
  absl::Status Remove(InodeId inode);

  // Reads the directory again, because an operator may have changed it.
  void Recount();
  bool HasFile(InodeId inode) const { return saved_.contains(NameOf(inode)); }
  const std::map<std::string, Saved>& saved() const { return saved_; }
  uint64_t files() const { return saved_.size(); }
  uint64_t bytes() const { return bytes_; }

 private:
  void Note(const std::string& name, std::string_view text);
  std::string NameOf(InodeId inode) const;
  void SetSize(const std::string& name, uint64_t bytes);
  std::string Directory() const { return spool_ + "/refused"; }
  absl::Status Write(const std::string& name, std::string_view bytes);

  FileSystem& disk_;
  const std::string spool_;
  SpooledPaths paths_;
  ReserveFile reserve_;
  std::map<std::string, Saved> saved_;  // by file name
  uint64_t bytes_ = 0;
};

}  // namespace appendfs
