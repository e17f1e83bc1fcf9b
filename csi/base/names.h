#pragma once

#include <string>
#include <string_view>

namespace appendfs::csi {

// The names that these functions return are stored in clusters and on nodes. A change would make
// the driver lose track of existing volumes and attachments.

// Returns at most `max_prefix` characters of the last path component of `text`, followed by a hash
// of all of `text`. The result is valid as a file name and as the name of an identity.
std::string HashedName(std::string_view text, size_t max_prefix);

// Returns the name of a volume in file names on the nodes, and in the names of its identities.
std::string VolumeKey(std::string_view volume_id);

// Returns the directory of a volume. The id of an existing directory may have a prefix, as in
// "reader:/web", so that Kubernetes attaches it separately from other volumes of that directory.
std::string DirectoryOfVolume(std::string_view volume_id);

// Returns true for an absolute path other than "/" without "." or "..", repeated or trailing
// slashes, newlines or NUL bytes.
bool IsNormalPath(std::string_view path);

// Returns true if `path` is `directory` or is below it.
bool IsAtOrBelow(std::string_view path, std::string_view directory);

}  // namespace appendfs::csi
