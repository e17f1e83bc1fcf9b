#include <unistd.h>

#include <CLI/CLI.hpp>
#include <deque>
#include <iostream>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "cli/files/verbs.h"
#include "cli/support/access.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "cli/support/local_io.h"
#include "cli/support/paths.h"
#include "client/meta/path.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr size_t kInputBytes = 256 << 10;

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

  bool failed() {
    absl::MutexLock lock(&mutex_);
    return !failure_.ok();
  }

  // Waits until everything is printed. Call it after the last result has arrived.
  void Finish() {
    {
      absl::MutexLock lock(&mutex_);
      finished_ = true;
    }
    if (printer_.joinable()) printer_.join();
  }

  absl::Status Summary(const std::string& path) {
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
    return failure_;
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
  Splitter(File& file, bool whole, Receipts& receipts)
      : file_(file), whole_(whole), receipts_(receipts) {}

  absl::Status Take(std::string_view bytes) {
    while (!bytes.empty()) {
      size_t end = whole_ ? bytes.npos : bytes.find('\n');
      size_t length = end == bytes.npos ? bytes.size() : end + 1;
      record_.append(bytes.substr(0, length));
      bytes.remove_prefix(length);
      if (record_.size() > file_.max_record_bytes())
        return MakeError(v1::TOO_LARGE, StrCat("record ", count_ + 1, " is longer than ",
                                               BytesWithUnit(file_.max_record_bytes()),
                                               ", the maximum size of one append"));
      if (end != bytes.npos) Send();
    }
    return absl::OkStatus();
  }
  // Sends the remaining input, which does not end in a newline.
  void End() {
    if (!record_.empty()) Send();
  }

 private:
  void Send() {
    uint64_t number = ++count_, bytes = record_.size();
    file_.AppendAsync(record_, [this, number, bytes](absl::StatusOr<FileOffset> offset) {
      receipts_.Add(number, bytes, std::move(offset));
    });
    record_.clear();
  }

  File& file_;
  const bool whole_;
  Receipts& receipts_;
  std::string record_;
  uint64_t count_ = 0;
};

absl::StatusOr<std::shared_ptr<File>> OpenForAppend(Client& client, const std::string& path,
                                                    bool create) {
  for (int attempt = 1;; ++attempt) {
    const absl::StatusOr<Resolved> there = FollowWithoutSize(client, path);
    if (create && HasReason(there.status(), v1::NO_ENTRY)) break;
    if (!there.ok()) return there.status();
    if (there->status.type == v1::DIRECTORY)
      return MakeError(v1::IS_DIRECTORY, StrCat(PrintableName(path), ": is a directory"));
    APPENDFS_RETURN_IF_ERROR(MayOpen(there->status, Access::kWrite, path));
    absl::StatusOr<std::shared_ptr<File>> file = client.OpenToAppend(there->status.inode);
    if (!HasReason(file.status(), v1::NO_ENTRY) || attempt == kMaxLookupAttempts) return file;
  }
  APPENDFS_ASSIGN_OR_RETURN(ParentEntry entry, ResolveFileParent(client, path));
  APPENDFS_RETURN_IF_ERROR(MayCreate(client, entry));
  NodeSpec spec{.mode = 0666 & ~Umask(),
                .uid = geteuid(),
                .gid = getegid(),
                .exclusive = false,
                .open = true,
                .appends = true};
  APPENDFS_ASSIGN_OR_RETURN(Client::Made made, client.MakeNode(entry.parent, entry.name, spec));
  return client.OpenInode(made.status.inode, true);
}

}  // namespace

absl::Status AppendAll(Client& client, int fd, const std::string& path,
                       const AppendOptions& options, Output& output) {
  auto file = OpenForAppend(client, path, !options.no_create);
  if (!file.ok()) return WithPath(path, file.status());
  Receipts receipts(options, output);
  Splitter splitter(**file, options.whole, receipts);
  absl::Status input;
  while (input.ok() && !receipts.failed()) {
    absl::StatusOr<std::string> bytes = ReadSome(fd, kInputBytes, "standard input");
    if (!bytes.ok()) input = bytes.status();
    if (!bytes.ok() || bytes->empty()) break;
    input = splitter.Take(*bytes);
  }
  if (input.ok()) splitter.End();
  absl::Status flushed = (*file)->Flush();
  receipts.Finish();
  absl::Status appended = receipts.Summary(path);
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
                return context.Run([append](Client& client, Output& output) {
                  return AppendAll(client, STDIN_FILENO, append->path, append->options, output);
                });
              });
  verb->add_flag("--whole", append->options.whole, "Append the whole input as one record");
  verb->add_flag("--no-create", append->options.no_create, "Fail if the file does not exist");
  verb->add_flag("-v,--verbose", append->options.verbose,
                 "Print number, offset and length of each record once it is durable");
  verb->add_option("PATH", append->path, "File to append to; created if missing")->required();
}

}  // namespace appendfs::cli
