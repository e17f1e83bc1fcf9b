#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "cli/console/grep_form.h"
#include "common/http/loopback_server.h"
#include "common/interruption.h"

namespace appendfs::cli {

// Returns all matches of a search as `appendfs grep --merge --timestamps -H` prints them. The HTTP
// status is sent before the search runs, so warnings and failures are part of the text: their lines
// start with "appendfs: " instead of a time. Next is called by one thread at a time.
class DownloadStream final : public ResponseStream {
 public:
  // Starts the search. `client` must outlive this object.
  DownloadStream(Client& client, GrepRequest request);
  ~DownloadStream() override;

  std::optional<std::string> Next() override;

 private:
  void Search(Client& client, const GrepRequest& request);
  // Blocks while the browser is behind.
  absl::Status Write(std::string_view text);

  Interruption cancellation_;
  absl::Mutex mutex_;
  std::string unsent_ ABSL_GUARDED_BY(mutex_);
  bool has_ended_ ABSL_GUARDED_BY(mutex_) = false;  // the search is complete or cancelled
  std::thread thread_;  // declared last, because it uses the other members
};

}  // namespace appendfs::cli
