#include "common/os/small_input.h"

#include "absl/strings/str_replace.h"
#include "common/os/file_system.h"
#include "common/str_cat.h"
#include "common/utf8.h"

namespace appendfs {
namespace {

absl::StatusOr<std::string> ToPlainText(std::string_view bytes, std::string_view name) {
  if (bytes.starts_with(kByteOrderMark)) bytes.remove_prefix(kByteOrderMark.size());
  // Reading a single line, or a shell's $(...), has removed the LF of the last CRLF.
  if (bytes.ends_with('\r')) bytes.remove_suffix(1);
  std::string text = absl::StrReplaceAll(ToAbsl(bytes), {{"\r\n", "\n"}});
  const bool has_nul = text.find('\0') != text.npos;
  if (!has_nul && text.find('\r') == text.npos) return text;
  return MakeError(v1::INVALID, StrCat(name, ": has ",
                                       has_nul ? "a NUL byte, as UTF-16 does"
                                               : "a carriage return (CR) without a line feed",
                                       "; save it as UTF-8 text with LF or CRLF line ends"));
}

}  // namespace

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
  return ToPlainText(text, name);
}

absl::StatusOr<std::string> ReadInputFile(FileSystem& files, const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const auto file, files.Open(path, FileSystem::OpenMode::kRead));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
  APPENDFS_RETURN_IF_ERROR(CheckInputSize(size, path));
  APPENDFS_ASSIGN_OR_RETURN(const std::string bytes, ReadWholeFile(files, path));
  return ToPlainText(bytes, path);
}

}  // namespace appendfs
