#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "client/appendfs.h"

namespace appendfs {

// Passes the calls that read on to another client, and refuses those that change something. A
// subclass overrides the calls that it can answer itself.
class ReadingClient : public Client {
 public:
  explicit ReadingClient(Client& client) : client_(client) {}

  ClientId id() const override { return client_.id(); }
  std::string cluster_uuid() const override { return client_.cluster_uuid(); }
  const ClientOptions& options() const override { return client_.options(); }
  InodeId root() const override { return client_.root(); }
  bool is_read_only() const override { return true; }

  absl::StatusOr<FileStatus> Resolve(std::string_view path) override {
    return client_.Resolve(path);
  }
  absl::StatusOr<std::shared_ptr<File>> Open(std::string_view path, const OpenOptions&) override {
    return client_.Open(path, {});
  }
  absl::StatusOr<FileStatus> Lookup(InodeId parent, std::string_view name) override {
    return client_.Lookup(parent, name);
  }
  absl::StatusOr<FileStatus> Stat(InodeId inode) override { return client_.Stat(inode); }
  absl::StatusOr<std::string> ReadLink(InodeId inode) override { return client_.ReadLink(inode); }
  absl::StatusOr<DirectoryPage> ReadDirectory(InodeId inode, std::string_view after, uint32_t limit,
                                              bool with_status) override {
    return client_.ReadDirectory(inode, after, limit, with_status);
  }
  absl::StatusOr<FileSystemStatus> StatFs() override { return client_.StatFs(); }
  absl::StatusOr<std::string> GetXattr(InodeId inode, std::string_view name) override {
    return client_.GetXattr(inode, name);
  }
  absl::StatusOr<std::vector<std::string>> ListXattrs(InodeId inode) override {
    return client_.ListXattrs(inode);
  }
  absl::StatusOr<std::vector<v1::Chunk>> Chunks(InodeId inode) override {
    return client_.Chunks(inode);
  }
  absl::StatusOr<std::shared_ptr<File>> OpenInode(InodeId inode, bool is_registered) override {
    return client_.OpenInode(inode, is_registered);
  }
  absl::StatusOr<std::shared_ptr<File>> OpenToRead(InodeId inode) override {
    return client_.OpenToRead(inode);
  }
  FileLocks& locks() override { return client_.locks(); }
  std::vector<AppendQueueReport> AppendQueues() const override { return {}; }
  AppendsGivenUp GiveUpAppends(const absl::Status&) override { return {}; }

  absl::StatusOr<FileStatus> SetAttributes(InodeId, const AttributeChange&) override {
    return Refuse();
  }
  absl::StatusOr<Made> MakeNode(InodeId, std::string_view, const NodeSpec&) override {
    return Refuse();
  }
  absl::StatusOr<FileStatus> Link(InodeId, InodeId, std::string_view) override { return Refuse(); }
  absl::Status Unlink(InodeId, std::string_view) override { return Refuse(); }
  absl::Status RemoveDirectory(InodeId, std::string_view) override { return Refuse(); }
  absl::Status Rename(InodeId, std::string_view, InodeId, std::string_view, RenameFlags) override {
    return Refuse();
  }
  absl::Status SetXattr(InodeId, std::string_view, std::string_view, XattrFlags) override {
    return Refuse();
  }
  absl::Status RemoveXattr(InodeId, std::string_view) override { return Refuse(); }

 protected:
  Client& client() const { return client_; }

 private:
  static absl::Status Refuse() { return MakeError(v1::READ_ONLY, "this client only reads"); }

  Client& client_;
};

}  // namespace appendfs
