#include "cli/console/download_stream.h"

#include <chrono>
#include <utility>

#include "cli/files/grep.h"
#include "common/escape.h"
#include "common/str_cat.h"
#include "common/wait.h"

namespace appendfs::cli {
namespace {

constexpr size_t kMaxUnsentBytes = 1 << 20;
constexpr Duration kDisconnectCheckInterval = std::chrono::milliseconds(200);

}  // namespace

DownloadStream::DownloadStream(Client& client, GrepRequest request)
    : thread_([this, &client, request = std::move(request)] {
        const InterruptionScope scope(&cancellation_);
        Search(client, request);
        absl::MutexLock lock(&mutex_);
        has_ended_ = true;
      }) {}

DownloadStream::~DownloadStream() {
  cancellation_.Fire(MakeError(v1::INTERRUPTED, "the download was stopped"));
  {
    absl::MutexLock lock(&mutex_);
    has_ended_ = true;
  }
  thread_.join();
}

std::optional<std::string> DownloadStream::Next() {
  absl::MutexLock lock(&mutex_);
  const auto is_ready = [this]() ABSL_SHARED_LOCKS_REQUIRED(mutex_) {
    return has_ended_ || !unsent_.empty();
  };
  if (Await(mutex_, absl::Condition(&is_ready), kDisconnectCheckInterval) && unsent_.empty())
    return std::nullopt;
  return std::exchange(unsent_, {});
}

void DownloadStream::Search(Client& client, const GrepRequest& request) {
  GrepOptions options{.search = request.search,
                      .files = request.files,
                      .names = GrepOptions::Names::kAlways,
                      .timestamps = true,
                      .merge = true,
                      .escape_names = true,
                      .whole_logs = true,
                      .lists_gaps = true};
  if (request.form.shows_entries) options.entries = *EntryRule::Create(std::nullopt, {});
  const auto report = [this](const absl::Status& status) {
    Write(StrCat("appendfs: ", EscapeControls(FromAbsl(status.message())), "\n")).IgnoreError();
  };
  const absl::StatusOr<GrepResult> result = Grep(
      client, {request.form.path}, options, [this](std::string_view text) { return Write(text); },
      report);
  if (!result.ok()) report(result.status());
  if (!result.ok() || result->failed)
    report(MakeError(v1::INPUT_OUTPUT, "the result is incomplete"));
}

absl::Status DownloadStream::Write(std::string_view text) {
  absl::MutexLock lock(&mutex_);
  const auto has_room = [this]() ABSL_SHARED_LOCKS_REQUIRED(mutex_) {
    return has_ended_ || unsent_.size() < kMaxUnsentBytes;
  };
  mutex_.Await(absl::Condition(&has_room));
  if (has_ended_) return cancellation_.status();
  unsent_ += text;
  return absl::OkStatus();
}

}  // namespace appendfs::cli
