#include "client/spool/spool_directory.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "common/os/file_system.h"
#include "common/os/trusted_directory.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

absl::StatusOr<TrustedDirectory> OpenOrCreateSpoolDirectory(const std::string& directory) {
  absl::Status parents;
  absl::StatusOr<TrustedDirectory> opened = OpenTrustedDirectory(directory, ::geteuid(), &parents);
  if (!HasReason(opened.status(), v1::NO_ENTRY)) return opened;
  APPENDFS_RETURN_IF_ERROR(parents);
  if (::mkdir(directory.c_str(), S_IRWXU) != 0 && errno != EEXIST)
    return ErrnoError("make directory", directory, errno);
  APPENDFS_RETURN_IF_ERROR(MakePosixFileSystem()->SyncDirectory(directory + "/.."));
  return OpenTrustedDirectory(directory, ::geteuid());
}

absl::StatusOr<UniqueFd> OpenSpoolDirectory(const std::string& directory) {
  APPENDFS_ASSIGN_OR_RETURN(TrustedDirectory trusted, OpenOrCreateSpoolDirectory(directory));
  if (!trusted.parents.ok()) {
    // Earlier releases created spools under any parent, and their records must still be delivered.
    // The descriptor keeps that safe: the parent's owner can hide the spool, but not redirect it.
    struct stat ignored = {};
    if (::fstatat(trusted.descriptor.get(), "spool", &ignored, AT_SYMLINK_NOFOLLOW) != 0)
      return trusted.parents;
    LOG(WARNING) << "move the spool " << directory
                 << " to a safe place while it is not mounted: " << trusted.parents.message();
  }
  return std::move(trusted.descriptor);
}

}  // namespace

absl::StatusOr<UniqueFd> HoldSpoolDirectory(const std::string& directory, int descriptor) {
  if (descriptor >= 0) {
    UniqueFd copy(::fcntl(descriptor, F_DUPFD_CLOEXEC, 0));
    if (copy.get() < 0) return ErrnoError("open the spool", directory, errno);
    return copy;
  }
  absl::StatusOr<UniqueFd> opened = OpenSpoolDirectory(directory);
  if (opened.ok()) return opened;
  return MakeError(ReasonOf(opened.status()),
                   StrCat("spool ", directory, ": ", FromAbsl(opened.status().message())));
}

bool IsSpoolHidden(const std::string& directory, int descriptor) {
  struct stat held = {}, named = {};
  return ::fstat(descriptor, &held) == 0 &&
         (::stat(directory.c_str(), &named) != 0 || named.st_dev != held.st_dev ||
          named.st_ino != held.st_ino);
}

}  // namespace appendfs
