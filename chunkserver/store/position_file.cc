#include "chunkserver/store/position_file.h"

#include <memory>
#include <string_view>

#include "chunkserver/store/directory_files.h"
#include "chunkserver/store/layout.h"
#include "common/str_cat.h"
#include "common/util/byte_codec.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr std::string_view kPositionMagic = "AFSPOSN1";

std::string EncodePosition(uint64_t disk_id, const v1::MetadataPosition& position) {
  std::string out;
  ByteWriter writer(out);
  writer.Bytes(kPositionMagic);
  for (uint64_t number : {disk_id, position.generation(), position.incarnation(),
                          position.started_ns(), position.index()})
    writer.U64(number);
  writer.U32(Crc32c(out));
  return out;
}

absl::Status CheckDiskId(FileSystem& fs, const std::string& directory, uint64_t disk_id) {
  const std::string path = layout::IdentityPath(directory);
  APPENDFS_ASSIGN_OR_RETURN(const std::string content, ReadWholeFile(fs, path));
  APPENDFS_ASSIGN_OR_RETURN(const IdentityFile identity, DecodeIdentity(content, path));
  if (identity.journal_id == disk_id) return absl::OkStatus();
  return MakeError(v1::WRONG_SERVER, StrCat(directory, " now holds a different data directory"));
}

}  // namespace

absl::StatusOr<v1::MetadataPosition> ReadPositionFile(FileSystem& fs, const std::string& directory,
                                                      uint64_t disk_id) {
  const std::string path = layout::PositionPath(directory);
  APPENDFS_ASSIGN_OR_RETURN(const std::string content, ReadWholeFile(fs, path));
  ByteReader reader(content);
  reader.Bytes(kPositionMagic.size() + sizeof disk_id);
  v1::MetadataPosition position;
  position.set_generation(reader.U64());
  position.set_incarnation(reader.U64());
  position.set_started_ns(reader.U64());
  position.set_index(reader.U64());
  if (!content.starts_with(EncodePosition(disk_id, position)))
    return MakeError(v1::INPUT_OUTPUT,
                     StrCat(path, ": damaged; the server rewrites it when it reaches the master"));
  return position;
}

absl::Status WritePositionFile(FileSystem& fs, const std::string& directory, uint64_t disk_id,
                               const v1::MetadataPosition& position, bool sync) {
  APPENDFS_RETURN_IF_ERROR(CheckDiskId(fs, directory, disk_id));
  const std::string path = layout::PositionPath(directory);
  const std::string content = EncodePosition(disk_id, position);
  const absl::StatusOr<std::unique_ptr<File>> file =
      fs.Open(path, FileSystem::OpenMode::kReadWrite);
  if (HasReason(file.status(), v1::NO_ENTRY)) return ReplaceFile(fs, path, content);
  APPENDFS_RETURN_IF_ERROR(file.status());
  APPENDFS_RETURN_IF_ERROR((*file)->Write(0, content));
  return sync ? (*file)->Sync() : absl::OkStatus();
}

}  // namespace appendfs
