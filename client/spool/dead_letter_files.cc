#include "client/spool/dead_letter_files.h"

#include <glog/logging.h>
#include <charconv>
#include <utility>

#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr std::string_view kInodeLabel = "inode-";

}  // namespace

std::string DeadLetterFiles::NameOf(InodeId inode) const {
  const std::string name = paths_.NameOf(inode);
  return StrCat(name, name.empty() ? "" : ".", kInodeLabel, inode);
}

std::string DeadLetterFiles::PathOf(InodeId inode) const {
  return StrCat(Directory(), "/", NameOf(inode));
}

absl::Status DeadLetterFiles::Save(InodeId inode, std::string_view bytes) {
  absl::Status saved = Write(NameOf(inode), bytes);
  if (!HasReason(saved, v1::NO_SPACE) || !reserve_.Release()) return saved;
  saved = Write(NameOf(inode), bytes);
  ReserveSpace();
  return saved;
}

void DeadLetterFiles::Note(const std::string& name, std::string_view text) {
  LOG(ERROR) << spool_ << ": " << text;
  const std::string line = StrCat(text, "\n");
  absl::Status noted = Write(name, line);
  if (HasReason(noted, v1::NO_SPACE) && reserve_.Release()) {
    noted = Write(name, line);
    ReserveSpace();
  }
  LOG_IF(ERROR, !noted.ok()) << "cannot write refused/" << name << ": " << noted.message();
}

absl::Status DeadLetterFiles::Write(const std::string& name, std::string_view bytes) {
  APPENDFS_RETURN_IF_ERROR(disk_.MakeDirectory(Directory()));
  APPENDFS_RETURN_IF_ERROR(disk_.SyncDirectory(spool_));
  APPENDFS_ASSIGN_OR_RETURN(const auto file, disk_.Open(StrCat(Directory(), "/", name),
                                                        FileSystem::OpenMode::kCreateOrOpen));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t end, file->Size());
  absl::Status status = file->Write(end, bytes);
  if (status.ok()) status = file->Sync();
  if (!status.ok()) {
    file->Truncate(end).IgnoreError();  // the retry writes these bytes again
    return status;
  }
  SetSize(name, end + bytes.size());
  return disk_.SyncDirectory(Directory());
}

void DeadLetterFiles::SetSize(const std::string& name, uint64_t bytes) {
  Saved& file = saved_[name];
  if ((name == "lost" || name == "duplicates") && bytes == 0)
    bytes = 1;  // the disk had no room for the text
  bytes_ += bytes - std::exchange(file.bytes, bytes);
  const size_t label = name.rfind(kInodeLabel);
  if (label == std::string::npos) return;
  uint64_t inode = 0;
  const char* const end = name.data() + name.size();
  if (std::from_chars(name.data() + label + kInodeLabel.size(), end, inode).ptr != end) return;
  file.inode = InodeId(inode);
  file.log_name = name.substr(0, label == 0 ? 0 : label - 1);
}

absl::Status DeadLetterFiles::Remove(InodeId inode) {
  for (auto file = saved_.begin(); file != saved_.end();) {
    if (file->second.inode != inode) {
      ++file;
      continue;
    }
    APPENDFS_RETURN_IF_ERROR(disk_.Remove(StrCat(Directory(), "/", file->first)));
    bytes_ -= file->second.bytes;
    file = saved_.erase(file);
    APPENDFS_RETURN_IF_ERROR(disk_.SyncDirectory(Directory()));
  }
  return absl::OkStatus();
}

void DeadLetterFiles::Recount() {
  // There may be thousands of files, and truncating a small one changes little.
  constexpr uint64_t kMinBytesToMeasure = 64 << 10;
  const auto names = disk_.List(Directory());
  if (!names.ok() && !HasReason(names.status(), v1::NO_ENTRY)) return;
  std::map<std::string, Saved> before = std::exchange(saved_, {});
  bytes_ = 0;
  if (!names.ok()) return;
  for (const std::string& name : *names) {
    uint64_t bytes = before[name].bytes;
    if (bytes == 0 || bytes >= kMinBytesToMeasure) {
      const auto file = disk_.Open(StrCat(Directory(), "/", name), FileSystem::OpenMode::kRead);
      if (file.ok()) bytes = (*file)->Size().value_or(bytes);
    }
    SetSize(name, bytes);
  }
}

}  // namespace appendfs
