#include "client/spool/spool_side_files.h"

#include <utility>

#include "client/spool/spool_file_system.h"
#include "common/os/file_system.h"
#include "common/str_cat.h"

namespace appendfs {

SpoolSideFiles::SpoolSideFiles(std::string directory, FileSystem& disk)
    : directory_(std::move(directory)), disk_(&disk) {}

SpoolSideFiles::~SpoolSideFiles() = default;

absl::StatusOr<std::unique_ptr<SpoolSideFiles>> SpoolSideFiles::Open(const std::string& directory,
                                                                     int descriptor) {
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<FileSystem> disk,
                            OpenSpoolFileSystem(directory, descriptor));
  auto files = std::make_unique<SpoolSideFiles>(directory, *disk);
  files->own_disk_ = std::move(disk);
  return files;
}

std::string SpoolSideFiles::PathOf(std::string_view name) const {
  return StrCat(directory_, "/", name);
}

absl::StatusOr<std::string> SpoolSideFiles::Read(std::string_view name) const {
  // A client that was killed in WriteTail may not have synced, and its successor relies on the
  // text.
  APPENDFS_ASSIGN_OR_RETURN(const auto file,
                            disk_->Open(PathOf(name), FileSystem::OpenMode::kRead));
  APPENDFS_RETURN_IF_ERROR(file->Sync());
  return ReadWholeFile(*disk_, PathOf(name));
}

absl::Status SpoolSideFiles::Write(std::string_view name, std::string_view content) {
  return ReplaceFile(*disk_, PathOf(name), content);
}

absl::Status SpoolSideFiles::WriteTail(std::string_view name, uint64_t offset,
                                       std::string_view content) {
  APPENDFS_ASSIGN_OR_RETURN(const auto file,
                            disk_->Open(PathOf(name), FileSystem::OpenMode::kReadWrite));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
  if (size < offset) return MakeError(v1::INPUT_OUTPUT, StrCat(PathOf(name), " was cut short"));
  if (size > offset) APPENDFS_RETURN_IF_ERROR(file->Truncate(offset));
  APPENDFS_RETURN_IF_ERROR(file->Write(offset, content));
  return file->Sync();
}

}  // namespace appendfs
