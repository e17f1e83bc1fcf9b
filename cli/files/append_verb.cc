#include <unistd.h>

#include <CLI/CLI.hpp>
#include <atomic>
#include <deque>
#include <iostream>
#include <optional>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "cli/copy/signal_cleanup.h"
#include "cli/files/append_target.h"
#include "cli/files/verbs.h"
#include "cli/support/access.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/local_io.h"
#include "cli/support/paths.h"
#include "client/append_errors.h"
#include "client/meta/path.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr size_t kInputBytes = 256 << 10;
constexpr Duration kDrainPollInterval = std::chrono::milliseconds(5);

// Collects the results of appends. They arrive on the library's threads, which must not block on a
// slow terminal, so a separate thread prints them.
class Receipts {
 public:
  Receipts(const AppendOptions& options, Output& output)
      : verbose_(options.verbose), output_(output), printer_([this] { Print(); }) {}
  ~Receipts() { Finish(); }

  void Add(uint64_t record, uint64_t bytes, absl::StatusOr<FileOffset> offset) {
    absl::MutexLock lock(&mutex_);
    if (!offset.ok()) {
      if (failure_.ok())
        failure_ = MakeError(ReasonOf(offset.status()),
                             StrCat("record ", record, ": ", offset.status().message()));
      return;
    }
    if (!first_) first_ = *offset;
    end_ = *offset + bytes;
    ++records_;
    bytes_ += bytes;
    if (verbose_) pending_.push_back({record, bytes, *offset});
  }

  absl::Status failure() {
    absl::MutexLock lock(&mutex_);
    return failure_;
  }

  // Waits until everything is printed. Call it after the last result has arrived.
  void Finish() {
    {
      absl::MutexLock lock(&mutex_);
      finished_ = true;
    }
    if (printer_.joinable()) printer_.join();
  }

  void PrintSummary(const std::string& path) {
    absl::MutexLock lock(&mutex_);
    if (output_.json) {
      Json json;
      AddBytes(json, "path", path);
      json["records"] = records_;
      json["bytes"] = bytes_;
      if (first_) {
        json["first_offset"] = first_->bytes();
        json["end_offset"] = end_.bytes();
      }
      output_.out << ToText(json) << std::endl;
    }
  }

 private:
  struct Receipt {
    uint64_t record, bytes;
    FileOffset offset;
  };

  void Print() {
    while (true) {
      std::deque<Receipt> batch;
      {
        absl::MutexLock lock(&mutex_);
        auto ready = [this]() ABSL_SHARED_LOCKS_REQUIRED(mutex_) {
          return finished_ || !pending_.empty();
        };
        mutex_.Await(absl::Condition(&ready));
        if (pending_.empty()) return;
        batch.swap(pending_);
      }
      for (const Receipt& receipt : batch) {
        if (output_.json)
          output_.out << ToText({{"record", receipt.record},
                                 {"offset", receipt.offset.bytes()},
                                 {"bytes", receipt.bytes}})
                      << "\n";
        else
          output_.out << receipt.record << " " << receipt.offset << " " << receipt.bytes << "\n";
      }
      output_.out.flush();
    }
  }

  const bool verbose_;
  Output& output_;
  absl::Mutex mutex_;
  bool finished_ ABSL_GUARDED_BY(mutex_) = false;
  std::deque<Receipt> pending_ ABSL_GUARDED_BY(mutex_);
  absl::Status failure_ ABSL_GUARDED_BY(mutex_);
  uint64_t records_ ABSL_GUARDED_BY(mutex_) = 0, bytes_ ABSL_GUARDED_BY(mutex_) = 0;
  std::optional<FileOffset> first_ ABSL_GUARDED_BY(mutex_);
  FileOffset end_ ABSL_GUARDED_BY(mutex_);
  std::thread printer_;  // declared last, because the thread uses the other members
};

// Splits the input into records and queues each as soon as it is complete.
class Splitter {
 public:
  Splitter(AppendTarget& target, const AppendOptions& options, Receipts& receipts)
      : target_(target), options_(options), receipts_(receipts) {}

  absl::Status Take(std::string_view bytes) {
    const uint64_t limit = target_.file().max_record_bytes();
    while (!bytes.empty()) {
      if (record_.size() == limit) APPENDFS_RETURN_IF_ERROR(SplitLine());
      const std::string_view part = bytes.substr(0, limit - record_.size());
      const size_t end = options_.whole ? part.npos : part.find('\n');
      const size_t length = end == part.npos ? part.size() : end + 1;
      record_.append(part.substr(0, length));
      bytes.remove_prefix(length);
      if (end == part.npos) continue;
      APPENDFS_RETURN_IF_ERROR(Send());
      is_splitting_ = false;
    }
    return absl::OkStatus();
  }
  // Returns the error for the first line that was split, or OK.
  const absl::Status& split() const { return split_; }
  // Sends the remaining input, which does not end in a newline.
  absl::Status End() { return record_.empty() ? absl::OkStatus() : Send(); }

 private:
  // Sends a full record that is only part of its line. Its last byte makes room for a newline, so
  // that the lines of other writers stay whole.
  absl::Status SplitLine() {
    const std::string problem =
        StrCat("record ", count_ + 1, " is longer than ", BytesToString(record_.size()),
               ", the maximum size of one append");
    if (options_.whole) return MakeError(v1::TOO_LARGE, problem);
    const absl::Status error =
        MakeError(v1::TOO_LARGE, StrCat(problem, ", and was split into several lines"));
    split_.Update(error);
    if (!std::exchange(is_splitting_, true) && options_.warn)
      options_.warn(std::string(error.message()));
    const char last = std::exchange(record_.back(), '\n');
    APPENDFS_RETURN_IF_ERROR(Send());
    record_ = last;
    return absl::OkStatus();
  }

  absl::Status Send() {
    // A later record must not take the place of one that has found no room.
    APPENDFS_RETURN_IF_ERROR(target_.file().AwaitRoom(record_.size()));
    uint64_t number = ++count_, bytes = record_.size();
    File::Appended done = [this, number, bytes](absl::StatusOr<FileOffset> offset) {
      receipts_.Add(number, bytes, std::move(offset));
    };
    if (options_.at)
      target_.file().AppendAtAsync(FileOffset(*options_.at), record_, std::move(done));
    else
      target_.file().AppendAsync(record_, std::move(done));
    record_.clear();
    return absl::OkStatus();
  }

  AppendTarget& target_;
  const AppendOptions& options_;
  Receipts& receipts_;
  absl::Status split_;
  bool is_splitting_ = false;  // `record_` continues a line that was split
  std::string record_;
  uint64_t count_ = 0;
};

// Fails the records that are still queued. Returns an error that counts them, or else the first
// failure of any record. With `file`, it waits for the callbacks of that file's records.
absl::Status AbandonQueue(Client& client, Receipts& receipts, File* file = nullptr) {
  const std::vector<AppendQueueReport> queues = client.AppendQueues();
  const std::string cause =
      queues.empty() || queues[0].reason.empty() ? "no answer" : queues[0].reason;
  const absl::Status late = NotSentError(MakeError(v1::TIMED_OUT, cause));
  const uint64_t records = client.GiveUpAppends(late).records;
  if (file != nullptr) file->Flush().IgnoreError();  // `receipts` has the errors
  absl::Status first = receipts.failure();
  if (records == 0) return first;
  const absl::Status& why = first.ok() ? late : first;
  return MakeError(ReasonOf(why),
                   StrCat(FromAbsl(why.message()), "; unconfirmed records: ", records));
}

// Gives the queued records one timeout before the process dies from a signal.
absl::Status DrainQueue(Client& client, Receipts& receipts) {
  const SystemClock clock;
  const Duration deadline = clock.Monotonic() + client.options().timeout;
  while (!client.AppendQueues().empty() && clock.Monotonic() < deadline)
    SleepUnlessInterrupted(kDrainPollInterval);
  return AbandonQueue(client, receipts);
}

}  // namespace

absl::Status AppendAll(Client& client, int fd, const std::string& path,
                       const AppendOptions& options, Output& output) {
  const auto target = AppendTarget::Open(client, path, options);
  if (!target.ok()) return WithPath(path, target.status());
  Receipts receipts(options, output);
  Splitter splitter(**target, options, receipts);
  absl::Status input;
  std::atomic<bool> is_signalled = false;
  std::optional<SignalCleanup> on_signal(std::in_place);
  on_signal->OnCreated([&] {
    is_signalled = true;
    return WithPath(path, DrainQueue(client, receipts));
  });
  while (input.ok() && receipts.failure().ok() && !is_signalled) {
    absl::StatusOr<std::string> bytes = ReadSome(fd, kInputBytes, "standard input");
    if (!bytes.ok()) input = bytes.status();
    if (!bytes.ok() || bytes->empty()) break;
    input = (*target)->BeforeAppends();
    if (input.ok()) input = splitter.Take(*bytes);
  }
  if (input.ok() && !is_signalled) input = splitter.End();
  input.Update(splitter.split());
  absl::Status flushed = (*target)->Finish();
  on_signal.reset();  // after a signal, this waits for the end of the process
  absl::Status appended = AbandonQueue(client, receipts, &(*target)->file());
  receipts.Finish();
  receipts.PrintSummary(path);
  if (appended.ok()) appended = flushed;
  return WithPath(path, appended.ok() ? input : appended);
}

void AddAppendVerb(CLI::App& app, Context& context) {
  struct Arguments {
    std::string path;
    AppendOptions options;
  };
  auto append = std::make_shared<Arguments>();
  CLI::App* verb =
      AddVerb(app, context, "append", "Append standard input to a file, each line as one record",
              [&context, append] {
                append->options.warn = [&context](const std::string& text) { context.Warn(text); };
                context.keep_removed = append->options.follow_name;
                return context.Run([append](Client& client, Output& output) {
                  return AppendAll(client, STDIN_FILENO, append->path, append->options, output);
                });
              });
  CLI::Option* const whole =
      verb->add_flag("--whole", append->options.whole, "Append the whole input as one record");
  CLI::Option* const at =
      verb->add_option("--at", append->options.at,
                       "With --whole: append only if the file has exactly this many bytes")
          ->needs(whole)
          ->check(CLI::Validator(
              [](const std::string& text) {
                return text.find_first_not_of("0123456789") == text.npos ? ""
                                                                         : "not a number of bytes";
              },
              ""));
  verb->add_flag("-F,--follow-name", append->options.follow_name,
                 "Open PATH again when the file is renamed or removed")
      ->excludes(at);
  verb->add_flag("--no-create", append->options.no_create, "Fail if the file does not exist");
  verb->add_flag("-v,--verbose", append->options.verbose,
                 "Print number, offset and length of each record once it is durable");
  context
      .ChangesPath(verb->add_option("PATH", append->path, "File to append to; created if missing"))
      ->required();
}

}  // namespace appendfs::cli
