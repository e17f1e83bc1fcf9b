#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <set>
#include <thread>
#include <vector>

#include "client/change_watcher.h"
#include "client/follow/follow_options.h"
#include "client/search/directory_plan.h"
#include "client/search/file_planner.h"
#include "common/interruption.h"

namespace appendfs {

// Lets a follower of many logs start from a search's plan (docs/design/search.md), as
// FollowOptions::start. A planned directory is used only while it is as the follower's watch has
// found it. Not thread-safe.
class FollowStart final : public ReadingClient, public LogQueries {
 public:
  // Returns null if a plan is of no use to a follower with these targets and options. Otherwise it
  // fetches the directories, their watches, and the last `text_bytes` of each current file.
  static absl::StatusOr<std::unique_ptr<FollowStart>> Create(
      Client& client, const std::vector<FollowTarget>& targets, const FollowOptions& options,
      uint64_t text_bytes);
  ~FollowStart() override;
  // Call it when the follower has been created. All calls then go to the cluster, and the files
  // that are being written are opened in the background, so that they outlast their removal.
  void End();

  std::shared_ptr<ChangeWatcher> WatchChanges() override;
  absl::StatusOr<FileStatus> Lookup(InodeId parent, std::string_view name) override {
    return plan_ ? plan_->Lookup(parent, name) : client_.Lookup(parent, name);
  }
  absl::StatusOr<std::shared_ptr<File>> OpenToRead(InodeId inode) override;
  absl::StatusOr<DirectoryPage> ListEntries(v1::ReadDirectoryRequest request,
                                            bool with_lengths) override {
    return (plan_ ? *plan_ : logs_).ListEntries(std::move(request), with_lengths);
  }
  absl::StatusOr<v1::ListLogsResponse> ListLogs(v1::ListLogsRequest request) override {
    return logs_.ListLogs(std::move(request));
  }
  absl::StatusOr<v1::ListLostNamesResponse> ListLostNames(
      v1::ListLostNamesRequest request) override {
    return (plan_ ? *plan_ : logs_).ListLostNames(std::move(request));
  }

 private:
  class Watcher;
  FollowStart(Client& client, LogQueries& logs, std::shared_ptr<ChangeWatcher> watcher)
      : ReadingClient(client), client_(client), logs_(logs), watcher_(std::move(watcher)) {}

  Client& client_;
  LogQueries& logs_;
  const std::shared_ptr<ChangeWatcher> watcher_;
  std::optional<DirectoryPlan> plan_;
  std::optional<FilePlanner> files_;
  std::set<InodeId> growing_;
  std::vector<std::weak_ptr<PlannedFile>>
      unopened_;  // the growing ones that the follower has taken
  std::atomic<size_t> next_unopened_ = 0;
  Interruption cancellation_;
  std::vector<std::thread> openers_;
};

}  // namespace appendfs
