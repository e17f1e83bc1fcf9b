#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "cli/copy/transfer.h"
#include "cli/support/context.h"
#include "cli/support/progress.h"
#include "common/util/worker_pool.h"

namespace appendfs::cli {

// Returns the line that -v prints for a copy. `verb` is "put" or "get".
std::string DescribeCopy(std::string_view verb, const std::string& local, const std::string& path);

// Runs the file copies of one command concurrently, because copying a small file is mostly waiting.
// Each failure is reported immediately with its path, and the other copies continue unless the
// master is unreachable. With --json the output is one list, with an object for each copy and null
// for each failure. One thread adds the copies and then waits in `Finish`.
class CopyPool {
 public:
  struct Options {
    bool verbose = false;        // print each copied file
    bool skip_existing = false;  // a file or symlink whose target exists is not an error
  };
  // `verb` is "put" or "get", and names the operation in the JSON output. `name` and `bytes` (0 if
  // unknown) are shown in the progress line.
  CopyPool(const Context& context, Client& client, std::string verb, const std::string& name,
           uint64_t bytes, Options options);
  ~CopyPool();

  using Copy = std::function<absl::StatusOr<Transferred>(Progress&)>;
  // Queues a copy, blocking while the queue is full. `local` is the local path.
  void Add(std::string local, Copy copy);
  // Reports `status` if it is an error. Also for steps that the caller performs itself, such as
  // creating a directory.
  void ReportIfError(const absl::Status& status);
  // Like `ReportIfError`, for the result of copying a file or symlink.
  void ReportCopyError(const absl::Status& status);
  // Registers an action to run after all copies. Actions run in reverse order.
  void AtEnd(std::function<absl::Status()> action);

  // Returns true if the pool has given up because the master is unreachable.
  bool stopped();
  // Waits for all copies. Returns the exit code of the first failure.
  ExitCode Finish();

 private:
  void Run(const std::string& local, const Copy& copy);
  void PrintResult(const std::string& local, const Transferred& done);
  void Print(const std::string& document) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Context& context_;
  Client& client_;
  const std::string verb_;
  const Options options_;
  Progress progress_;

  absl::Mutex mutex_;
  size_t queued_ ABSL_GUARDED_BY(mutex_) = 0;
  bool ended_ ABSL_GUARDED_BY(mutex_) = false;
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
  bool printed_ ABSL_GUARDED_BY(mutex_) = false;
  ExitCode first_ ABSL_GUARDED_BY(mutex_) = ExitCode::kDone;
  std::vector<std::function<absl::Status()>> at_end_;
  WorkerPool workers_;  // declared last: its threads use the other members
};

}  // namespace appendfs::cli
