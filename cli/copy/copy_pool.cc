#include "cli/copy/copy_pool.h"

#include <iostream>
#include <utility>

#include "cli/support/format.h"
#include "cli/support/json.h"

namespace appendfs::cli {
namespace {

constexpr int kConcurrency = 8;
constexpr size_t kMaxQueued = 1000;

}  // namespace

std::string DescribeCopy(std::string_view verb, const std::string& local, const std::string& path) {
  const bool is_put = verb == "put";
  return QuotedName(is_put ? local : path) + " -> " + QuotedName(is_put ? path : local) + "\n";
}

CopyPool::CopyPool(const Context& context, Client& client, std::string verb,
                   const std::string& name, uint64_t bytes, Options options)
    : context_(context),
      client_(client),
      verb_(std::move(verb)),
      options_(options),
      progress_(name, bytes, Progress::IsTerminal() && !context.json && !options.verbose),
      workers_("copy", kConcurrency) {}

CopyPool::~CopyPool() { Finish(); }

void CopyPool::Add(std::string local, Copy copy) {
  const auto has_space = [this]() ABSL_SHARED_LOCKS_REQUIRED(mutex_) {
    return queued_ < kMaxQueued || stopped_;
  };
  {
    absl::MutexLock lock(&mutex_);
    mutex_.Await(absl::Condition(&has_space));
    if (stopped_) return;
    ++queued_;
  }
  workers_.Post([this, local = std::move(local), copy = std::move(copy)] { Run(local, copy); });
}

void CopyPool::AtEnd(std::function<absl::Status()> action) { at_end_.push_back(std::move(action)); }

bool CopyPool::stopped() {
  absl::MutexLock lock(&mutex_);
  return stopped_;
}

void CopyPool::Run(const std::string& local, const Copy& copy) {
  {
    absl::MutexLock lock(&mutex_);
    --queued_;
    if (stopped_) return;
  }
  const absl::StatusOr<Transferred> done = copy(progress_);
  if (done.ok())
    PrintResult(local, *done);
  else
    ReportCopyError(done.status());
}

void CopyPool::PrintResult(const std::string& local, const Transferred& done) {
  if (!context_.json) {
    absl::MutexLock lock(&mutex_);
    if (options_.verbose) std::cout << DescribeCopy(verb_, local, done.path) << std::flush;
    return;
  }
  Json json{{"verb", verb_}};
  AddBytes(json, "path", done.path);
  AddBytes(json, "local", local);
  json["bytes"] = done.bytes;
  absl::MutexLock lock(&mutex_);
  Print(ToText(json));
}

void CopyPool::Print(const std::string& document) {
  std::cout << (std::exchange(printed_, true) ? ",\n" : "[") << document;
}

void CopyPool::ReportCopyError(const absl::Status& status) {
  if (!options_.skip_existing || !HasReason(status, v1::ENTRY_EXISTS)) ReportIfError(status);
}

void CopyPool::ReportIfError(const absl::Status& status) {
  if (status.ok()) return;
  // If the master is down, stop: otherwise each remaining file would wait for its own timeout.
  const bool master_down = IsTransient(status) && IsTransient(client_.Resolve("/").status());
  absl::MutexLock lock(&mutex_);
  if (stopped_) return;
  const ExitCode code = context_.Report(status);
  if (first_ == ExitCode::kDone) first_ = code;
  if (context_.json) Print("null");
  if (!master_down) return;
  stopped_ = true;
  context_.Report(
      MakeError(v1::UNREACHABLE, "the master is unreachable; the remaining files were skipped"));
}

ExitCode CopyPool::Finish() {
  bool was_finished = false;
  {
    absl::MutexLock lock(&mutex_);
    was_finished = std::exchange(ended_, true);
  }
  workers_.Stop();
  while (!at_end_.empty() && !stopped()) {
    ReportIfError(at_end_.back()());
    at_end_.pop_back();
  }
  absl::MutexLock lock(&mutex_);
  if (context_.json && !was_finished) std::cout << (printed_ ? "]\n" : "[]\n");
  std::cout.flush();
  return first_;
}

}  // namespace appendfs::cli
