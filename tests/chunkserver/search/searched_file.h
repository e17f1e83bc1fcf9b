#pragma once

#include <algorithm>
#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/appendfs.h"
#include "tests/chunkserver/search/searched_replica.h"
#include "tests/client/fake_file_locks.h"

namespace appendfs {

// A fake cluster with one file, which supports only reads and searches. Its servers use the real
// search code, with configurable limits.
class SearchedFile final : public Client {
 public:
  explicit SearchedFile(std::string text) : text_(std::move(text)) {}

  // Adds a chunk that ends at file offset `end`. For a compressed chunk, `frames` lists the file
  // offsets at which its frames end.
  void AddChunk(uint64_t end, std::vector<uint64_t> frames = {}) {
    const uint64_t begin = chunks_.empty() ? 0 : chunks_.back().end;
    for (uint64_t& frame : frames) frame -= begin;
    chunks_.push_back(
        {begin, end,
         std::make_unique<SearchedReplica>(text_.substr(begin, end - begin), frames, bounds)});
  }

  SearchedReplica::Bounds bounds;  // applies to chunks added afterwards
  // Called for each search request. Return an error to make the request fail.
  std::function<absl::Status(const v1::SearchRequest&)> on_request = [](const v1::SearchRequest&) {
    return absl::OkStatus();
  };
  uint64_t max_read_bytes = UINT64_MAX;  // longer reads return early, as after a failure
  std::atomic<uint64_t> read_by_servers = 0, read_here = 0;

  const std::string& text() const { return text_; }
  size_t chunks() const { return chunks_.size(); }

  absl::Status SearchChunk(const std::string&, const v1::SearchRequest& request,
                           std::chrono::milliseconds, v1::SearchResponse& answer,
                           Buffer& found) override {
    if (const absl::Status status = on_request(request); !status.ok()) return status;
    const Chunk& chunk = chunks_.at(request.handle() - 1);
    answer.Clear();
    APPENDFS_RETURN_IF_ERROR(chunk.replica->Search(request, answer, found));
    read_by_servers += answer.read();
    return absl::OkStatus();
  }
  absl::StatusOr<std::vector<v1::Chunk>> Chunks(InodeId) override {
    std::vector<v1::Chunk> all;
    for (const Chunk& chunk : chunks_) {
      v1::Chunk& one = all.emplace_back();
      one.set_handle(all.size());
      one.set_index(static_cast<uint32_t>(all.size() - 1));
      one.set_base_offset(chunk.begin);
      one.set_length(chunk.end - chunk.begin);
      one.set_state(v1::SEALED);
      for (const char* address : {"s1", "s2", "s3"}) one.add_replicas()->set_address(address);
    }
    return all;
  }

  class Opened : public File {
   public:
    explicit Opened(SearchedFile& of) : of_(of) {}
    InodeId inode() const override { return InodeId(1); }
    void AppendAsync(std::string_view, Appended) override {}
    void AppendAtAsync(FileOffset, std::string_view, Appended) override {}
    void FlushAsync(absl::AnyInvocable<void() &&> done) override { std::move(done)(); }
    absl::StatusOr<FileOffset> Append(std::string_view) override { return Refused(); }
    absl::Status Flush() override { return absl::OkStatus(); }
    uint64_t max_record_bytes() const override { return 0; }
    uint64_t queued_bytes() const override { return 0; }
    bool in_doubt() const override { return false; }
    absl::Status AwaitRoom(uint64_t) override { return absl::OkStatus(); }
    absl::StatusOr<Buffer> Read(FileOffset offset, uint64_t length) override {
      if (offset.bytes() >= of_.text_.size()) return Buffer();
      std::string bytes = of_.text_.substr(offset.bytes(), std::min(length, of_.max_read_bytes));
      of_.read_here += bytes.size();
      return Buffer::From(std::move(bytes));
    }
    absl::StatusOr<uint64_t> Size() override { return of_.text_.size(); }
    absl::StatusOr<FileStatus> Stat() override { return Refused(); }

   private:
    SearchedFile& of_;
  };

  ClientId id() const override { return ClientId(1); }
  std::string cluster_uuid() const override { return "uuid"; }
  const ClientOptions& options() const override { return options_; }
  absl::StatusOr<FileStatus> Resolve(std::string_view) override { return Refused(); }
  absl::StatusOr<std::shared_ptr<File>> Open(std::string_view, const OpenOptions&) override {
    return std::make_shared<Opened>(*this);
  }
  absl::StatusOr<FileStatus> Lookup(InodeId, std::string_view) override { return Refused(); }
  absl::StatusOr<FileStatus> Stat(InodeId) override { return Refused(); }
  absl::StatusOr<FileStatus> SetAttributes(InodeId, const AttributeChange&) override {
    return Refused();
  }
  absl::StatusOr<Made> MakeNode(InodeId, std::string_view, const NodeSpec&) override {
    return Refused();
  }
  absl::StatusOr<std::string> ReadLink(InodeId) override { return Refused(); }
  absl::StatusOr<FileStatus> Link(InodeId, InodeId, std::string_view) override { return Refused(); }
  absl::Status Unlink(InodeId, std::string_view) override { return Refused(); }
  absl::Status RemoveDirectory(InodeId, std::string_view) override { return Refused(); }
  absl::Status Rename(InodeId, std::string_view, InodeId, std::string_view, RenameFlags) override {
    return Refused();
  }
  absl::StatusOr<DirectoryPage> ReadDirectory(InodeId, std::string_view, uint32_t, bool) override {
    return Refused();
  }
  absl::StatusOr<FileSystemStatus> StatFs() override { return Refused(); }
  absl::StatusOr<std::string> GetXattr(InodeId, std::string_view) override { return Refused(); }
  absl::StatusOr<std::vector<std::string>> ListXattrs(InodeId) override { return Refused(); }
  absl::Status SetXattr(InodeId, std::string_view, std::string_view, XattrFlags) override {
    return Refused();
  }
  absl::Status RemoveXattr(InodeId, std::string_view) override { return Refused(); }
  absl::StatusOr<std::shared_ptr<File>> OpenInode(InodeId, bool) override {
    return std::make_shared<Opened>(*this);
  }
  FileLocks& locks() override { return locks_; }
  std::vector<AppendQueueReport> AppendQueues() const override { return {}; }
  AppendsGivenUp GiveUpAppends(const absl::Status&) override { return {}; }

 private:
  struct Chunk {
    uint64_t begin = 0, end = 0;
    std::unique_ptr<SearchedReplica> replica;
  };
  static absl::Status Refused() { return MakeError(v1::NOT_SUPPORTED, "only searches here"); }

  const std::string text_;
  std::vector<Chunk> chunks_;
  const ClientOptions options_;
  FakeFileLocks locks_;
};

}  // namespace appendfs
