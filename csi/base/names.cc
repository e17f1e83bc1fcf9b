#include "csi/base/names.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_split.h"
#include "common/security/secrets.h"
#include "common/security/subject.h"
#include "common/str_cat.h"

namespace appendfs::csi {

std::string HashedName(std::string_view text, size_t max_prefix) {
  constexpr size_t kHashBytes = 6;
  return StrCat(ToSubjectName(text.substr(text.rfind('/') + 1, max_prefix)), ".",
                absl::BytesToHexString(Sha256(text).substr(0, kHashBytes)));
}

std::string VolumeKey(std::string_view volume_id) {
  constexpr size_t kClaimNameBytes = 40;  // "pvc-" and a UUID
  return HashedName(volume_id, kClaimNameBytes);
}

std::string DirectoryOfVolume(std::string_view volume_id) {
  const size_t slash = volume_id.find('/');
  const bool has_prefix = slash != volume_id.npos && slash > 1 && volume_id[slash - 1] == ':';
  return std::string(has_prefix ? volume_id.substr(slash) : volume_id);
}

bool IsNormalPath(std::string_view path) {
  if (!path.starts_with('/') || path.find('\n') != path.npos || path.find('\0') != path.npos)
    return false;
  for (const auto part : absl::StrSplit(ToAbsl(path.substr(1)), '/'))
    if (part.empty() || part == "." || part == "..") return false;
  return true;
}

bool IsAtOrBelow(std::string_view path, std::string_view directory) {
  return directory == "/" || path == directory || path.starts_with(StrCat(directory, "/"));
}

}  // namespace appendfs::csi
