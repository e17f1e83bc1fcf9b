#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "absl/synchronization/notification.h"
#include "fuse/files/file_handle.h"
#include "tests/fuse/fake_client.h"

namespace appendfs::fuse {

// Fixture for handles of one file on an in-memory client.
class FileHandleTest : public testing::Test {
 protected:
  FileHandle Open(WriteAccess access) {
    return FileHandle(*client_.OpenInode(inode_, false), access, write_state_);
  }

  absl::StatusOr<size_t> Write(FileHandle& handle, uint64_t offset, std::string_view bytes,
                               FileHandle::WriteMode mode = {}) {
    absl::StatusOr<size_t> result;
    absl::Notification done;
    handle.Write(offset, bytes, mode, [&](absl::StatusOr<size_t> written) {
      result = std::move(written);
      done.Notify();
    });
    done.WaitForNotification();
    return result;
  }
  using Call = void (FileHandle::*)(FileHandle::Done, DurabilityLevel);
  absl::Status Sync(FileHandle& handle) { return Await(handle, &FileHandle::Sync); }
  absl::Status Close(FileHandle& handle) { return Await(handle, &FileHandle::Close); }

  std::string Content() { return client_.Content(inode_); }
  static absl::Status DiskFull() { return MakeError(v1::NO_SPACE, "full"); }

  static inline const FileHandle::WriteMode kAppend = {.append = true};

  // Simulates a recent response from the cluster, so that writes are acknowledged early.
  const std::shared_ptr<EarlyAckPolicy::LastResponse> last_response_ =
      std::make_shared<EarlyAckPolicy::LastResponse>(SystemClock().Monotonic() +
                                                     std::chrono::hours(1));
  FakeClient client_;
  const InodeId inode_ = client_.MakeNode(kRootInode, "a", {})->status.inode;
  const std::shared_ptr<InodeWriteState> write_state_ =
      std::make_shared<InodeWriteState>(last_response_);

 private:
  static absl::Status Await(FileHandle& handle, Call call) {
    absl::Status result;
    absl::Notification done;
    (handle.*call)(
        [&](absl::Status status) {
          result = std::move(status);
          done.Notify();
        },
        DurabilityLevel::kOnServers);
    done.WaitForNotification();
    return result;
  }
};

}  // namespace appendfs::fuse
