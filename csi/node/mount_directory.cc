#include "csi/node/mount_directory.h"

#include <fcntl.h>
#include <sys/file.h>

#include "absl/strings/str_split.h"
#include "common/str_cat.h"
#include "csi/base/names.h"

namespace appendfs::csi {
namespace {

constexpr char kTargetSuffix[] = ".target";

std::string TargetFileName(const std::string& path) { return HashedName(path, 16) + kTargetSuffix; }

}  // namespace

absl::StatusOr<UniqueFd> TryLockDirectory(const std::string& path) {
  UniqueFd directory(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.get() < 0) return ErrnoError("open", path, errno);
  if (flock(directory.get(), LOCK_EX | LOCK_NB) == 0) return directory;
  if (errno != EWOULDBLOCK) return ErrnoError("lock", path, errno);
  return MakeError(v1::NOT_READY, StrCat(path, " is locked by another process"));
}

absl::Status MountDirectory::Remove() const {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> names, files_.List(path_));
  for (const std::string& name : names) APPENDFS_RETURN_IF_ERROR(RemoveFile(name));
  return rmdir(path_.c_str()) == 0 ? absl::OkStatus() : ErrnoError("rmdir", path_, errno);
}

absl::Status MountDirectory::WriteRequest(const MountRequest& request) const {
  std::string text;
  for (const auto& field : {request.masters, request.path, request.identity, request.options}) {
    if (field.find('\n') != std::string::npos)
      return absl::InvalidArgumentError(StrCat("'", field, "' contains a newline: remove it"));
    text += field + "\n";
  }
  APPENDFS_RETURN_IF_ERROR(files_.MakeDirectory(path_));
  APPENDFS_RETURN_IF_ERROR(RemoveFile("error"));
  return ReplacePrivateFile(files_, path_ + "/request", text);
}

absl::StatusOr<std::optional<MountRequest>> MountDirectory::ReadRequest() const {
  const absl::StatusOr<std::string> text = ReadWholeFile(files_, path_ + "/request");
  if (HasReason(text.status(), v1::NO_ENTRY)) return std::nullopt;
  APPENDFS_RETURN_IF_ERROR(text.status());
  const std::vector<std::string> lines = absl::StrSplit(*text, '\n');
  if (lines.size() <= 4)
    return absl::InternalError(StrCat(path_, "/request is truncated: remove it"));
  return std::optional(MountRequest{lines[0], lines[1], lines[2], lines[3]});
}

absl::Status MountDirectory::WriteError(const std::string& message) const {
  return ReplacePrivateFile(files_, path_ + "/error", message);
}

std::string MountDirectory::ReadError() const {
  return ReadWholeFile(files_, path_ + "/error").value_or("");
}

absl::Status MountDirectory::AddTarget(const BindTarget& target) const {
  const char* const mode = target.read_only ? "ro " : "rw ";
  return ReplacePrivateFile(files_, StrCat(path_, "/", TargetFileName(target.path)),
                            StrCat(target.is_fenced ? "fenced " : mode, target.path));
}

absl::Status MountDirectory::RemoveTarget(const std::string& path) const {
  return RemoveFile(TargetFileName(path));
}

absl::StatusOr<std::vector<BindTarget>> MountDirectory::Targets() const {
  std::vector<BindTarget> targets;
  const absl::StatusOr<std::vector<std::string>> names = files_.List(path_);
  if (HasReason(names.status(), v1::NO_ENTRY)) return targets;
  APPENDFS_RETURN_IF_ERROR(names.status());
  for (const std::string& name : *names) {
    if (!name.ends_with(kTargetSuffix)) continue;
    const absl::StatusOr<std::string> text = ReadWholeFile(files_, StrCat(path_, "/", name));
    if (HasReason(text.status(), v1::NO_ENTRY)) continue;  // unpublished since the listing
    APPENDFS_RETURN_IF_ERROR(text.status());
    targets.push_back({text->substr(text->find(' ') + 1), !text->starts_with("rw "),
                       text->starts_with("fenced ")});
  }
  return targets;
}

absl::Status MountDirectory::RemoveFile(const std::string& name) const {
  const std::string path = StrCat(path_, "/", name);
  if (unlink(path.c_str()) == 0 || errno == ENOENT) return absl::OkStatus();
  return ErrnoError("remove", path, errno);
}

}  // namespace appendfs::csi
