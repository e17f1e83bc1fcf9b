#include "common/config/abseil_log.h"

#if __has_include("absl/log/log_sink.h")
#include <glog/logging.h>

#include "absl/log/globals.h"
#include "absl/log/initialize.h"
#include "absl/log/log_sink_registry.h"

void appendfs::RedirectAbseilLog() {
  struct DebugSink final : absl::LogSink {
    void Send(const absl::LogEntry& entry) override {
      VLOG(1) << entry.source_basename() << ":" << entry.source_line() << ": "
              << entry.text_message();
    }
  };
  absl::InitializeLog();
  absl::SetStderrThreshold(absl::LogSeverityAtLeast::kFatal);
  absl::AddLogSink(new DebugSink);  // other threads log until the process ends
}
#else
void appendfs::RedirectAbseilLog() {}
#endif
