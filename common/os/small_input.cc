#include "common/os/small_input.h"

#include "common/os/file_system.h"
#include "common/str_cat.h"

namespace appendfs {

absl::Status CheckInputSize(uint64_t bytes, std::string_view name) {
  if (bytes <= kMaxInputBytes) return absl::OkStatus();
  return MakeError(v1::INVALID, StrCat(name, ": larger than the limit of ", kMaxInputBytes >> 20,
                                       " MiB; check that it is the right file"));
}

absl::StatusOr<std::string> ReadInput(std::istream& input, std::string_view name, int delimiter) {
  std::string text;
  for (int next = input.get(); next != EOF && next != delimiter; next = input.get()) {
    text += static_cast<char>(next);
    if (text.size() > kMaxInputBytes) return CheckInputSize(text.size(), name);
  }
  return text;
}

absl::StatusOr<std::string> ReadInputFile(FileSystem& files, const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const auto file, files.Open(path, FileSystem::OpenMode::kRead));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
  APPENDFS_RETURN_IF_ERROR(CheckInputSize(size, path));
  return ReadWholeFile(files, path);
}

}  // namespace appendfs
