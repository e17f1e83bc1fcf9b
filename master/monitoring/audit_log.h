#pragma once

#include <array>
#include <map>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/os/file_system.h"
#include "common/security/audit.h"
#include "master/monitoring/json_lines_file.h"
#include "proto/events.pb.h"

namespace appendfs {

// Records changes to the cluster and refused requests, in the master's log and as JSON lines
// (AuditRecord in proto/events.proto) in its data directory. At least the last 10,000 lines of each
// kind are kept:
//
//   audit.jsonl           calls of operators, and joins; older lines in audit.old.jsonl
//   audit.clients.jsonl   audited calls of mounts and viewers; audit.clients.old.jsonl
//   audit.files.jsonl     removals and renames by operators; audit.files.old.jsonl
//   audit.refusals.jsonl  refused requests; audit.refusals.old.jsonl
//
// The files are separate so that no client or `rm -r` can push other actions out of the log.
// Repeats within a minute are collapsed into one more line with a count. This applies to identical
// changes, all refusals of one identity, and all failed calls of one client. A background thread,
// started by the first entry, writes and syncs the files. Thread-safe.
class AuditLog final : public Audit {
 public:
  // `files` and `clock` must outlive this object.
  AuditLog(FileSystem& files, const std::string& directory, const Clock& clock);
  ~AuditLog() override;  // flushes pending audit entries

  void Done(AuditEntry entry) override;
  void Refused(AuditEntry entry) override;

 private:
  enum Stream : size_t { kOperators, kClients, kFiles, kRefusals, kStreams };
  struct Repeats {
    Stream stream = kOperators;
    Duration since{};      // when the repeated entry first occurred
    v1::AuditRecord last;  // the latest repeat; its `more` field is the count
  };
  v1::AuditRecord ToRecord(AuditEntry entry) const;
  void Record(Stream stream, const std::string& kind, v1::AuditRecord record);
  void Write(Stream stream, const v1::AuditRecord& record) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Writes the repeat counts for which the minute has passed, or all of them.
  void EndRepeats(bool all) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ScheduleTick() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Flush();

  const Clock& clock_;
  absl::Mutex mutex_;
  std::map<std::string, Repeats> repeats_ ABSL_GUARDED_BY(mutex_);
  bool ticks_ ABSL_GUARDED_BY(mutex_) = false;
  std::array<std::string, kStreams> unwritten_ ABSL_GUARDED_BY(mutex_);
  std::array<JsonLinesFile, kStreams> files_;  // the audit files; used only by the writer thread
  std::unique_ptr<Executor> writer_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
