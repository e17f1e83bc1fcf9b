#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "client/log_queries.h"
#include "client/meta/file_status.h"
#include "client/search_queries.h"
#include "master/state/log_listing.h"
#include "master/state/lost_names.h"
#include "master/state/search_plan.h"
#include "tests/cli/fake_client.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {

// A client for readers, whose requests go to the master's own code and tables. FakeClient's nodes
// only hold the bytes of the files.
class ModelClient final : public cli::FakeClient, public LogQueries, public SearchQueries {
 public:
  explicit ModelClient(TinyNamespace& ns) : ns_(ns) {}

  // Runs before each request. It may change the namespace, or make the request fail.
  std::function<absl::Status()> before_request = absl::OkStatus;
  // Decides whether a change is reported late, unless the watcher has caught up.
  std::function<bool()> delays_change = [] { return false; };
  std::multiset<uint64_t> open_inodes;
  bool has_plans = true;    // if false, each item of a plan is empty, as for a huge directory
  bool has_lengths = true;  // if false, listings and plans time out for the lengths of open chunks

  absl::StatusOr<FileStatus> Lookup(InodeId parent, std::string_view name) override {
    APPENDFS_RETURN_IF_ERROR(before_request());
    APPENDFS_ASSIGN_OR_RETURN(const v1::Entry entry, appendfs::Lookup(ns_.tables(), parent, name));
    return StatusAtMaster(entry);
  }
  absl::StatusOr<FileStatus> Stat(InodeId inode) override {
    APPENDFS_RETURN_IF_ERROR(before_request());
    APPENDFS_ASSIGN_OR_RETURN(const v1::Entry entry, GetEntry(ns_.tables(), inode));
    return WithLength(entry);
  }
  absl::StatusOr<std::string> ReadLink(InodeId inode) override {
    APPENDFS_RETURN_IF_ERROR(before_request());
    return ReadLinkTarget(ns_.tables(), inode);
  }
  absl::StatusOr<DirectoryPage> ReadDirectory(InodeId inode, std::string_view after, uint32_t limit,
                                              bool with_status) override {
    v1::ReadDirectoryRequest request;
    request.set_inode(inode.value());
    request.set_after(std::string(after));
    request.set_limit(limit);
    request.set_with_entries(with_status);
    return ListEntries(request, /*with_lengths=*/true);
  }
  absl::StatusOr<DirectoryPage> ListEntries(v1::ReadDirectoryRequest request,
                                            bool with_lengths) override {
    APPENDFS_RETURN_IF_ERROR(before_request());
    APPENDFS_ASSIGN_OR_RETURN(const auto listed, ReadDirectoryPage(ns_.tables(), request));
    DirectoryPage page{.end = listed.end(), .parent = InodeId(listed.parent())};
    for (const v1::DirectoryEntry& one : listed.entries()) {
      page.entries.push_back({one.name(), InodeId(one.inode()), one.type()});
      if (one.has_entry() && (has_lengths || !with_lengths || !one.entry().has_tail()))
        page.entries.back().status =
            with_lengths ? WithLength(one.entry()) : StatusAtMaster(one.entry());
    }
    return page;
  }
  absl::StatusOr<v1::ListLogsResponse> ListLogs(v1::ListLogsRequest request) override {
    APPENDFS_RETURN_IF_ERROR(before_request());
    return appendfs::ListLogs(ns_.tables(), request);
  }
  absl::StatusOr<v1::ListLostNamesResponse> ListLostNames(
      v1::ListLostNamesRequest request) override {
    APPENDFS_RETURN_IF_ERROR(before_request());
    return appendfs::ListLostNames(ns_.tables(), request);
  }
  absl::StatusOr<v1::PlanSearchResponse> PlanSearch(v1::PlanSearchRequest request) override {
    APPENDFS_RETURN_IF_ERROR(before_request());
    if (has_plans && (has_lengths || request.files().empty()))
      return appendfs::PlanSearch(ns_.tables(), request);
    v1::PlanSearchResponse empty;
    for (int i = 0; i < request.directories_size(); ++i) empty.add_directories();
    for (int i = 0; i < request.files_size(); ++i) empty.add_files();
    return empty;
  }
  std::vector<absl::StatusOr<FileStatus>> AddLengths(
      const std::vector<v1::Entry>& entries) override {
    const bool is_answered = before_request().ok() && has_lengths;
    std::vector<absl::StatusOr<FileStatus>> statuses;
    for (const v1::Entry& entry : entries) {
      const auto now = GetEntry(ns_.tables(), InodeId(entry.attributes().inode()));
      if (!entry.has_tail() ||
          (is_answered && now.ok() && now->tail().handle() == entry.tail().handle()))
        statuses.emplace_back(WithLength(entry));
      else
        statuses.emplace_back(MakeError(v1::TIMED_OUT, "the size could not be confirmed"));
    }
    return statuses;
  }
  void ScanChunks(std::vector<Scan>&) override {}
  absl::StatusOr<std::shared_ptr<sdk::File>> OpenInode(InodeId inode, bool) override {
    APPENDFS_RETURN_IF_ERROR(Stat(inode).status());
    return std::make_shared<OpenFile>(*this, inode);
  }
  std::shared_ptr<ChangeWatcher> WatchChanges() override {
    return std::make_shared<Watcher>(*this);
  }

  std::map<uint64_t, uint64_t> appended_ns;  // the time of each file's last append

 private:
  class OpenFile final : public FakeFile {
   public:
    OpenFile(ModelClient& client, InodeId inode)
        : FakeFile(client, inode),
          owner_(client),
          entry_(client.open_inodes.insert(inode.value())) {}
    ~OpenFile() override { owner_.open_inodes.erase(entry_); }

    absl::StatusOr<Buffer> Read(FileOffset offset, uint64_t length) override {
      APPENDFS_RETURN_IF_ERROR(owner_.before_request());
      return FakeFile::Read(offset, length);
    }
    absl::StatusOr<uint64_t> Size() override {
      APPENDFS_RETURN_IF_ERROR(owner_.before_request());
      return FakeFile::Size();
    }

   private:
    ModelClient& owner_;
    const std::multiset<uint64_t>::iterator entry_;
  };

  // Finds changes by comparing an inode's record with the one that it has last returned.
  class Watcher final : public ChangeWatcher {
   public:
    explicit Watcher(ModelClient& client) : client_(client) {}

    absl::StatusOr<FileStatus> Watch(InodeId inode) override {
      APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, Fetch(inode));
      watched_.try_emplace(inode, StateOf(inode));
      return status;
    }
    absl::StatusOr<FileStatus> Follow(InodeId file) override {
      APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, Fetch(file));
      followed_[file].reset();
      return status;
    }
    void Forget(InodeId file) override { followed_.erase(file); }
    Changes AwaitChanges(Duration) override {
      Changes changes;
      if (!std::exchange(are_names_due_, false) && client_.delays_change()) return changes;
      for (const auto& [inode, state] : watched_)
        if (StateOf(inode) != state) changes.inodes.push_back(inode);
      for (const InodeId inode : changes.inodes) watched_.erase(inode);
      return changes;
    }
    absl::Status CatchUp() override {
      APPENDFS_RETURN_IF_ERROR(client_.before_request());
      are_names_due_ = are_files_due_ = true;
      return absl::OkStatus();
    }
    absl::Status PollFiles(std::vector<FileStatus>& changed) override {
      APPENDFS_RETURN_IF_ERROR(client_.before_request());
      const bool is_due = std::exchange(are_files_due_, false);
      for (auto& [file, state] : followed_) {
        if (state == StateOf(file) || (state && !is_due && client_.delays_change())) continue;
        state = StateOf(file);
        const absl::StatusOr<v1::Entry> entry = GetEntry(client_.ns_.tables(), file);
        changed.push_back(entry.ok() ? client_.WithLength(*entry) : FileStatus{.inode = file});
      }
      return absl::OkStatus();
    }

   private:
    absl::StatusOr<FileStatus> Fetch(InodeId inode) {
      APPENDFS_RETURN_IF_ERROR(client_.before_request());
      APPENDFS_ASSIGN_OR_RETURN(const v1::Entry entry, GetEntry(client_.ns_.tables(), inode));
      return StatusAtMaster(entry);
    }
    std::string StateOf(InodeId inode) {
      const absl::StatusOr<v1::Entry> entry = GetEntry(client_.ns_.tables(), inode);
      return entry.ok() ? StrCat(entry->SerializeAsString(), client_.WithLength(*entry).size) : "";
    }

    ModelClient& client_;
    std::map<InodeId, std::string> watched_;
    std::map<InodeId, std::optional<std::string>> followed_;
    bool are_names_due_ = false, are_files_due_ = false;
  };

  // Adds what the primary of the file's last chunk would report.
  FileStatus WithLength(const v1::Entry& entry) {
    if (!entry.has_tail()) return StatusAtMaster(entry);
    const uint64_t inode = entry.attributes().inode();
    return ToFileStatus(entry,
                        TailLength{.length = nodes[inode].bytes.size() - entry.tail().base_offset(),
                                   .mtime_ns = appended_ns[inode]});
  }

  TinyNamespace& ns_;
};

}  // namespace appendfs
