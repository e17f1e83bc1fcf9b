#pragma once

#include <future>
#include <memory>
#include <optional>
#include <string>

#include "cli/files/verbs.h"
#include "client/appendfs.h"
#include "common/clock.h"
#include "common/interruption.h"

namespace appendfs::cli {

// The file that `appendfs append` writes to. Notices when that file is removed, and with
// AppendOptions::follow_name opens the path again. Not thread-safe.
class AppendTarget {
 public:
  // `client` and `options` must outlive the target.
  static absl::StatusOr<std::unique_ptr<AppendTarget>> Open(Client& client, std::string path,
                                                            const AppendOptions& options);
  ~AppendTarget();

  File& file() const { return *file_; }

  // Call it before queueing records. It waits only briefly for the master, because appends work
  // without one.
  absl::Status BeforeAppends();
  // Waits for all records. Returns the first failure, or NO_ENTRY if some went to a removed file.
  absl::Status Finish();

 private:
  struct Finding {
    bool is_removed = false;
    bool has_late_records = false;  // the file has grown since its removal
    bool is_replaced = false;       // the path does not lead to the file; only with `follow_name`
  };

  AppendTarget(Client& client, std::string path, const AppendOptions& options,
               std::shared_ptr<File> file)
      : client_(client), path_(std::move(path)), options_(options), file_(std::move(file)) {}

  // Starts a check on another thread, unless one is running, and waits for its result.
  std::optional<Finding> Check(Duration wait);
  Finding Inspect(File& file) const;
  void ReportRemoved();

  Client& client_;
  const std::string path_;
  const AppendOptions& options_;
  const SystemClock clock_{};
  std::shared_ptr<File> file_;
  Duration next_check_{};
  bool has_failed_to_reopen_ = false;
  bool has_records_ = false;  // records were queued before
  absl::Status removed_;      // the error for Finish
  Interruption stop_;
  std::future<Finding> check_;  // declared last, because its thread uses the other members
};

}  // namespace appendfs::cli
