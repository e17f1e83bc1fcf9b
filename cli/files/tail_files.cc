#include "cli/files/tail_files.h"

#include <unistd.h>

#include <memory>
#include <optional>
#include <thread>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "cli/files/rotation_warner.h"
#include "cli/support/access.h"
#include "cli/support/format.h"
#include "cli/support/paths.h"
#include "cli/support/read_source.h"
#include "common/escape.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

// Serializes the output of several files and inserts the headers. Thread-safe.
class NamedLines {
 public:
  NamedLines(bool headers, Sink sink, const std::function<void(const absl::Status&)>& report)
      : headers_(headers), sink_(sink), report_(report) {}

  // Writes whole lines of `path`, or their JSON objects. With an empty `text`, writes only the
  // header.
  absl::Status Write(const std::string& path, std::string_view text) {
    absl::MutexLock lock(&mutex_);
    APPENDFS_RETURN_IF_ERROR(broken_);
    if (headers_ && last_ != path) {
      std::string name = PrintableName(path);
      // The sink writes raw bytes, so escape the name for a terminal here.
      if (isatty(STDOUT_FILENO) == 1) name = EscapeControls(name);
      broken_ = sink_(StrCat(last_ ? "\n" : "", "==> ", name, " <==\n"));
      last_ = path;
    }
    if (broken_.ok() && !text.empty()) broken_ = sink_(text);
    return broken_;
  }
  void Fail(const absl::Status& status) {
    absl::MutexLock lock(&mutex_);
    if (status.ok()) return;
    if (first_.ok()) first_ = status;
    if (broken_.ok() || !std::exchange(sink_error_reported_, true)) report_(status);
  }
  // Returns true once a write to the sink has failed.
  bool broken() {
    absl::MutexLock lock(&mutex_);
    return !broken_.ok();
  }
  absl::Status first() {
    absl::MutexLock lock(&mutex_);
    return first_;
  }

 private:
  const bool headers_;
  const Sink sink_;
  const std::function<void(const absl::Status&)>& report_;
  absl::Mutex mutex_;
  std::optional<std::string> last_ ABSL_GUARDED_BY(mutex_);
  absl::Status broken_ ABSL_GUARDED_BY(mutex_), first_ ABSL_GUARDED_BY(mutex_);
  bool sink_error_reported_ ABSL_GUARDED_BY(mutex_) =
      false;  // the sink's failure has been reported
};

// A file that is being followed. Exactly one of the pointers is set.
struct Followed {
  std::string path;
  std::unique_ptr<RecordReader> reader;
  std::unique_ptr<PathFollower> by_name;
};

std::string_view DescribeRotation(PathFollower::Event event) {
  switch (event) {
    case PathFollower::Event::kMissing: return "no such file; waiting for it to appear";
    case PathFollower::Event::kAppeared: return "has appeared; following it";
    case PathFollower::Event::kReplaced: return "has been replaced; following the new file";
    case PathFollower::Event::kUnreadable: return "permission denied; waiting for a readable file";
    case PathFollower::Event::kSkipped:
      return "some lines are missing: a rotated file was removed before it was read";
  }
  return "";
}

// Starts following `path` by name. Sets `size` to the size of the file, if that exists.
absl::StatusOr<std::unique_ptr<PathFollower>> FollowByName(Client& client, const std::string& path,
                                                           const TailOptions& options,
                                                           std::optional<uint64_t>& size) {
  APPENDFS_RETURN_IF_ERROR(NormalizePath(path).status());
  PathFollower::Options follow{.records = LinesFrom(FileOffset())};
  follow.check_access = [&client, path](File& file) -> absl::Status {
    // The walk checks the permissions of the directories.
    absl::Status reached = FollowWithoutSize(client, path).status();
    if (HasReason(reached, v1::ACCESS_DENIED) || IsTransient(reached)) return reached;
    APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, file.Stat());
    return MayOpen(status, Access::kRead, path);
  };
  if (options.warn)
    follow.on_event = [path, warn = options.warn](PathFollower::Event event) {
      warn(StrCat(PrintableName(path), ": ", DescribeRotation(event)));
    };
  return PathFollower::Create(client, path.starts_with('/') ? path : "/" + path, std::move(follow),
                              [&](File& file) -> absl::StatusOr<FileOffset> {
                                APPENDFS_ASSIGN_OR_RETURN(size, file.Size());
                                APPENDFS_ASSIGN_OR_RETURN(const ByteRange range,
                                                          FindTail(file, *size, path, options));
                                return FileOffset(range.begin);
                              });
}

// Prints the header of `path`, and its complete lines up to the offset `size`.
template <class Reader>
absl::Status PrintExisting(Reader& reader, const std::string& path, uint64_t size, bool json,
                           NamedLines& lines) {
  APPENDFS_RETURN_IF_ERROR(lines.Write(path, ""));
  while (reader.position().bytes() < size) {
    const auto record = reader.Next(std::chrono::milliseconds(0));
    if (!record.ok() || !*record) break;  // the last line is incomplete
    APPENDFS_RETURN_IF_ERROR(lines.Write(path, LineText(path, **record, json)));
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status TailFiles(Client& client, const std::vector<std::string>& paths,
                       const TailOptions& options, bool json, Sink sink,
                       const std::function<bool()>& stop,
                       const std::function<void(const absl::Status&)>& report) {
  NamedLines lines(options.headers && !json, sink, report);
  TailOptions named = options;
  named.with_path = true;
  std::vector<Followed> followed;
  std::vector<RotationWarner::Watched> watched;
  // First print the existing lines, file by file.
  for (const std::string& path : paths) {
    const auto write = [&](std::string_view text) { return lines.Write(path, text); };
    if (!options.follow) {
      absl::Status printed = OpenReadSource(client, path).status();
      if (printed.ok()) printed = write("");
      if (printed.ok()) printed = Tail(client, path, named, json, write, stop);
      lines.Fail(printed);
      continue;
    }
    if (options.by_name) {
      std::optional<uint64_t> size;
      auto follower = FollowByName(client, path, options, size);
      lines.Fail(WithPath(path, follower.status()));
      if (!follower.ok()) continue;
      if (size) lines.Fail(PrintExisting(**follower, path, *size, json, lines));
      followed.push_back({.path = path, .by_name = *std::move(follower)});
      continue;
    }
    const absl::StatusOr<ReadSource> from = OpenReadSource(client, path);
    const absl::StatusOr<ByteRange> range =
        from.ok() ? FindTail(*from->file, from->size, path, options) : from.status();
    if (!range.ok()) {
      lines.Fail(WithPath(path, range.status()));
      continue;
    }
    auto reader = std::make_unique<RecordReader>(from->file, LinesFrom(FileOffset(range->begin)));
    lines.Fail(PrintExisting(*reader, path, from->size, json, lines));
    followed.push_back({.path = path, .reader = std::move(reader)});
    watched.push_back({path, from->file->inode()});
  }

  const RotationWarner warner(client, std::move(watched), options.warn);
  std::vector<std::thread> threads;
  for (Followed& one : followed)
    threads.emplace_back([&lines, &one, &stop, json] {
      const auto ends = [&] { return stop() || lines.broken(); };
      const auto print = [&](const RecordReader::Record& record) {
        return lines.Write(one.path, LineText(one.path, record, json));
      };
      lines.Fail(WithPath(one.path, one.reader ? FollowLines(*one.reader, ends, print)
                                               : FollowLines(*one.by_name, ends, print)));
    });
  for (std::thread& thread : threads) thread.join();
  return lines.first();
}

}  // namespace appendfs::cli
