#include "cli/files/cursor_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "cli/support/format.h"
#include "cli/support/local_io.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr uint64_t kReplaceAboveBytes = 1 << 20, kMinCursorsPerFile = 8;
constexpr uint64_t kMaxCursorFileBytes = 1 << 30;

absl::Status CursorFileError(const std::string& path, std::string_view action) {
  return MakeError(v1::INPUT_OUTPUT, StrCat("cannot ", action, " the cursor file ",
                                            PrintableName(path), ": ", std::strerror(errno)));
}

absl::Status NotACursorFile(const std::string& path, std::string_view why) {
  return MakeError(v1::INVALID, StrCat("cursor file ", PrintableName(path), ": ", why,
                                       "; give another file, or remove this one to start again"));
}

absl::StatusOr<UniqueFd> OpenAndLock(const std::string& path) {
  while (true) {
    UniqueFd fd(open(path.c_str(), O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC, 0666));
    struct stat opened = {}, named = {};
    if (fd.get() < 0 || fstat(fd.get(), &opened) != 0) return CursorFileError(path, "open");
    if (!S_ISREG(opened.st_mode) || static_cast<uint64_t>(opened.st_size) > kMaxCursorFileBytes)
      return NotACursorFile(path, "not a regular file with cursors");
    if (flock(fd.get(), LOCK_EX | LOCK_NB) != 0) {
      if (errno != EWOULDBLOCK) return CursorFileError(path, "lock");
      return MakeError(v1::NOT_PERMITTED,
                       StrCat("cursor file ", PrintableName(path),
                              " is in use: stop the other 'appendfs' that has it"));
    }
    // The previous holder may have replaced the file in the meantime.
    if (stat(path.c_str(), &named) == 0 && named.st_ino == opened.st_ino) return fd;
  }
}

}  // namespace

absl::StatusOr<CursorFile> CursorFile::Open(std::string path, Check check) {
  APPENDFS_ASSIGN_OR_RETURN(UniqueFd fd, OpenAndLock(path));
  // Replace must not take the place of a symlink.
  std::error_code error;
  const std::filesystem::path target = std::filesystem::canonical(path, error);
  CursorFile file(error ? std::move(path) : target.string(), std::move(fd));
  APPENDFS_RETURN_IF_ERROR(file.Load(check));
  return file;
}

absl::Status CursorFile::Load(Check check) {
  std::string text;
  while (true) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string more, ReadSome(fd_->get(), 1 << 20, path_));
    if (more.empty()) break;
    text += more;
  }
  size_ = text.size();
  is_torn_ = !text.empty() && !text.ends_with('\n');
  // After a crash the last line may be incomplete. An earlier cursor only repeats lines.
  const std::vector<absl::string_view> lines = absl::StrSplit(text, '\n', absl::SkipEmpty());
  absl::Status why;
  for (auto line = lines.rbegin(); line != lines.rend(); ++line) {
    why = check(FromAbsl(*line));
    if (!why.ok()) continue;
    cursor_ = std::string(*line);
    break;
  }
  return why.ok() ? why : NotACursorFile(path_, FromAbsl(why.message()));
}

absl::Status CursorFile::Save(const std::string& cursor) {
  if (cursor == cursor_) return absl::OkStatus();
  if (size_ > std::max(kReplaceAboveBytes, kMinCursorsPerFile * cursor.size())) {
    APPENDFS_RETURN_IF_ERROR(Replace(cursor + "\n"));
  } else {
    const std::string line = StrCat(std::exchange(is_torn_, true) ? "\n" : "", cursor, "\n");
    APPENDFS_RETURN_IF_ERROR(WriteAll(fd_->get(), line, path_));
    if (fdatasync(fd_->get()) != 0) return CursorFileError(path_, "sync");
    size_ += line.size();
  }
  is_torn_ = false;
  cursor_ = cursor;
  return absl::OkStatus();
}

absl::Status CursorFile::Replace(const std::string& line) {
  std::string next = path_ + ".XXXXXX";
  UniqueFd fd(mkostemp(next.data(), O_APPEND | O_CLOEXEC));
  struct stat before = {};
  if (fd.get() < 0 || fstat(fd_->get(), &before) != 0) return CursorFileError(path_, "replace");
  absl::Status replaced = WriteAll(fd.get(), line, next);
  if (replaced.ok() && (fchmod(fd.get(), before.st_mode & 0777) != 0 || fdatasync(fd.get()) != 0 ||
                        flock(fd.get(), LOCK_EX) != 0 || rename(next.c_str(), path_.c_str()) != 0))
    replaced = CursorFileError(path_, "replace");
  if (!replaced.ok()) {
    unlink(next.c_str());
    return replaced;
  }
  fd_ = std::make_unique<UniqueFd>(std::move(fd));
  size_ = line.size();
  return absl::OkStatus();
}

}  // namespace appendfs::cli
