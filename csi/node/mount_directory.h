#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/os/file_system.h"
#include "common/os/unique_fd.h"

namespace appendfs::csi {

// The arguments of one mount.appendfs.
struct MountRequest {
  std::string masters, path, identity, options;
};

// The bind mount of one pod.
struct BindTarget {
  std::string path;
  bool read_only = false;
  // The pod belongs to an attachment that has been revoked, and must not get the mount of a new
  // one.
  bool is_fenced = false;
};

// Takes an exclusive flock(2) on a directory. Returns NOT_READY if another process holds it.
absl::StatusOr<UniqueFd> TryLockDirectory(const std::string& path);

// The files through which the node plugin and the mount supervisor coordinate one volume:
//
//   REQUEST_DIR/         locked by the running supervisor
//     KEY/               locked while the volume's mount.appendfs runs
//       request          from the plugin: the fields of MountRequest, each followed by a newline
//       error            why mount.appendfs last exited, or why the plugin has unmounted it
//       NAME.target      the plugin's record of a bind mount: "ro PATH", "rw PATH" or "fenced PATH"
//
// The supervisor is upgraded later than the plugin, so it ignores further lines in a request. Files
// are replaced atomically, and any thread may use an instance.
class MountDirectory {
 public:
  MountDirectory(FileSystem& files, const std::string& request_directory, const std::string& key)
      : files_(files), path_(request_directory + "/" + key) {}

  absl::StatusOr<UniqueFd> TryLock() const { return TryLockDirectory(path_); }
  // Removes the directory. The caller must hold its lock.
  absl::Status Remove() const;

  // Also clears the error of an earlier request.
  absl::Status WriteRequest(const MountRequest& request) const;
  absl::StatusOr<std::optional<MountRequest>> ReadRequest() const;
  absl::Status RemoveRequest() const { return RemoveFile("request"); }
  // Returns false only if the request is known to be gone, so an I/O error unmounts nothing.
  bool IsRequested() const { return files_.Exists(path_ + "/request").value_or(true); }

  absl::Status WriteError(const std::string& message) const;
  std::string ReadError() const;  // empty if there is none

  absl::Status AddTarget(const BindTarget& target) const;
  absl::Status RemoveTarget(const std::string& path) const;
  absl::StatusOr<std::vector<BindTarget>> Targets() const;

 private:
  absl::Status RemoveFile(const std::string& name) const;

  FileSystem& files_;
  const std::string path_;
};

}  // namespace appendfs::csi
