#include "master/monitoring/audit_log.h"

#include <glog/logging.h>
#include <google/protobuf/util/json_util.h>

#include <utility>

#include "absl/time/time.h"
#include "common/str_cat.h"
#include "common/utf8.h"

namespace appendfs {
namespace {

constexpr uint64_t kMaxLines = 10'000;  // lines per audit file before it is rotated
constexpr Duration kRepeatWindow = std::chrono::minutes(1);
constexpr size_t kMaxFieldBytes = 1000;  // longer fields of an audit record are truncated

std::string Field(std::string text) {
  text = ToValidUtf8(text);
  if (text.size() > kMaxFieldBytes) text = ToValidUtf8(text.substr(0, kMaxFieldBytes)) + " ...";
  return text;
}

std::string AuditLine(const v1::AuditRecord& record) {
  std::string line;
  const auto written = google::protobuf::util::MessageToJsonString(record, &line);
  return written.ok() ? line + "\n" : "";
}

// Returns true if the caller is neither an operator nor a master. In an open cluster callers have
// no identity, so the calls that a mount may make are attributed to clients.
bool IsFromClient(const AuditEntry& entry) {
  if (entry.identity.empty())
    return entry.act == "Retention/SealFile" || entry.act == "Trash/RestoreTrash" ||
           entry.act == "Spool/Drop";
  return !entry.identity.starts_with("operator ") && !entry.identity.starts_with("master ");
}

}  // namespace

AuditLog::AuditLog(FileSystem& files, const std::string& directory, const Clock& clock)
    : clock_(clock),
      files_{JsonLinesFile(files, directory, "audit", kMaxLines),
             JsonLinesFile(files, directory, "audit.clients", kMaxLines),
             JsonLinesFile(files, directory, "audit.files", kMaxLines),
             JsonLinesFile(files, directory, "audit.refusals", kMaxLines)} {}

AuditLog::~AuditLog() {
  std::unique_ptr<Executor> writer;
  {
    absl::MutexLock lock(&mutex_);
    writer = std::move(writer_);
  }
  // Stop the writer thread without holding the mutex, which that thread may be waiting for.
  writer.reset();
  {
    absl::MutexLock lock(&mutex_);
    EndRepeats(/*all=*/true);
  }
  Flush();
}

v1::AuditRecord AuditLog::ToRecord(AuditEntry entry) const {
  v1::AuditRecord record;
  record.set_time(absl::FormatTime("%Y-%m-%dT%H:%M:%E3SZ",
                                   absl::FromUnixNanos(static_cast<int64_t>(clock_.WallNanos())),
                                   absl::UTCTimeZone()));
  record.set_identity(Field(std::move(entry.identity)));
  record.set_address(Field(std::move(entry.address)));
  record.set_act(Field(std::move(entry.act)));
  record.set_target(Field(std::move(entry.target)));
  record.set_result(entry.result.ok() ? "done" : Field(std::string(entry.result.message())));
  return record;
}

void AuditLog::Done(AuditEntry entry) {
  Stream stream = IsFromClient(entry) ? kClients : kOperators;
  if (entry.act.starts_with("Files/")) stream = kFiles;
  const bool is_failed_client_call = stream == kClients && !entry.result.ok();
  v1::AuditRecord record = ToRecord(std::move(entry));
  const std::string kind = is_failed_client_call
                               ? StrCat("failed\n", record.identity())
                               : StrCat("done\n", record.identity(), "\n", record.act(), "\n",
                                        record.target(), "\n", record.result());
  Record(stream, kind, std::move(record));
}

void AuditLog::Refused(AuditEntry entry) {
  v1::AuditRecord record = ToRecord(std::move(entry));
  const std::string kind = StrCat("refused\n", record.identity());
  Record(kRefusals, kind, std::move(record));
}

void AuditLog::Record(Stream stream, const std::string& kind, v1::AuditRecord record) {
  const Duration now = clock_.Monotonic();
  absl::MutexLock lock(&mutex_);
  const auto [known, is_new] = repeats_.try_emplace(kind);
  Repeats& repeats = known->second;
  if (!is_new && now - repeats.since < kRepeatWindow) {
    record.set_more(repeats.last.more() + 1);
    repeats.last = std::move(record);
    return;
  }
  if (repeats.last.more() > 0) Write(stream, repeats.last);
  repeats = {stream, now, {}};
  Write(stream, record);
  if (!writer_) writer_ = MakeThreadExecutor("audit");
  writer_->Post([this] { Flush(); });
  if (!ticks_) ScheduleTick();
}

void AuditLog::Write(Stream stream, const v1::AuditRecord& record) {
  const std::string line = AuditLine(record);
  if (stream == kRefusals)
    LOG(WARNING) << "refused: " << line;
  else
    LOG(INFO) << "audit: " << line;
  unwritten_[stream] += line;
}

void AuditLog::EndRepeats(bool all) {
  const Duration now = clock_.Monotonic();
  for (auto one = repeats_.begin(); one != repeats_.end();) {
    const Repeats& repeats = one->second;
    if (!all && now - repeats.since < kRepeatWindow) {
      ++one;
      continue;
    }
    if (repeats.last.more() > 0) Write(repeats.stream, repeats.last);
    one = repeats_.erase(one);
  }
}

void AuditLog::ScheduleTick() {
  ticks_ = true;
  writer_->PostAfter(kRepeatWindow, [this] {
    {
      absl::MutexLock lock(&mutex_);
      EndRepeats(/*all=*/false);
      ticks_ = false;
      // A null writer means that the destructor is running; it writes the remaining counts.
      if (!repeats_.empty() && writer_) ScheduleTick();
    }
    Flush();
  });
}

void AuditLog::Flush() {
  std::array<std::string, kStreams> lines;
  {
    absl::MutexLock lock(&mutex_);
    lines.swap(unwritten_);
  }
  for (size_t stream = 0; stream < kStreams; ++stream)
    if (!lines[stream].empty()) files_[stream].Add(std::move(lines[stream]));
}

}  // namespace appendfs
