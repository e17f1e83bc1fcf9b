#include "cli/files/match_follower.h"

#include <algorithm>
#include <utility>

#include "cli/support/paths.h"
#include "cli/support/read_source.h"

namespace appendfs::cli {
namespace {

class CallingListener final : public LineListener {
 public:
  explicit CallingListener(absl::FunctionRef<absl::Status(const FoundLine&)> call) : call_(call) {}
  absl::Status OnLine(const FoundLine& line) override { return call_(line); }

 private:
  const absl::FunctionRef<absl::Status(const FoundLine&)> call_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<MatchFollower>> MatchFollower::Create(
    Client& client, FileSearch& search, const std::vector<std::string>& paths, Options options) {
  std::unique_ptr<MatchFollower> self(new MatchFollower(search, std::move(options)));
  const Options& own = self->options_;
  FollowOptions follow = FollowLinesOptions(own.warn);
  // Chunkservers return no context, so the client has to see every line for it.
  if (!search.options().HasContext()) follow.range_bytes = kMaxReadBytes;
  follow.includes = [&own](const std::string& path) { return own.files.Includes(path); };
  // A search of many logs would drown in a message for each rotation.
  follow.on_event = [warn = follow.on_event](const std::string& path, FollowEvent event) {
    if (event != FollowEvent::kReplaced && event != FollowEvent::kAppeared) warn(path, event);
  };
  follow.on_failure = [&own](const std::string& path, const absl::Status& status) {
    own.fail(WithPath(path, status));
  };
  follow.find_start = [&existing = self->existing_](
                          const std::string& path, const FileStatus& status,
                          const std::shared_ptr<File>& file) -> absl::StatusOr<ByteRange> {
    APPENDFS_ASSIGN_OR_RETURN(const ReadSource source, MakeReadSource(path, file));
    APPENDFS_ASSIGN_OR_RETURN(const bool is_encoded, IsEncoded(*file, source.size));
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t end,
                              is_encoded ? source.size : FindLineStart(*file, source.size));
    existing.push_back({path, status, /*mtime_known=*/!status.growing, end});
    return ByteRange{end, source.size};
  };
  APPENDFS_ASSIGN_OR_RETURN(auto targets, ToFollowTargets(paths, own.files.recursive));
  APPENDFS_ASSIGN_OR_RETURN(self->follower_,
                            LogFollower::Create(client, std::move(targets), std::move(follow)));
  return self;
}

absl::Status MatchFollower::Poll(std::chrono::milliseconds wait, OnMatch on_match) {
  for (bool may_wait = true;; may_wait = false) {
    if (!pending_) {
      auto next = may_wait ? follower_->Next(wait) : follower_->NextKnown();
      if (!next.ok())
        return IsTemporarilyUnavailable(next.status()) ? absl::OkStatus() : next.status();
      if (!*next && follower_->has_ended())
        return MakeError(v1::NO_ENTRY, "no file is left to follow");
      if (!*next) return absl::OkStatus();
      pending_ = *std::move(next);
      if (pending_path_ != pending_->path) pending_path_ = pending_->path;
    }
    APPENDFS_RETURN_IF_ERROR(SearchPending(on_match));
    if (pending_) return absl::OkStatus();
  }
}

absl::Status MatchFollower::SearchPending(OnMatch on_match) {
  FollowedRecord& record = *pending_;
  File& file = *record.file;
  const uint64_t end = record.offset.bytes() + record.range_bytes;
  absl::Status reported;
  const auto report = [&](const FoundLine& line) {
    LogLine match{pending_path_,
                  /*is_rotated=*/false,
                  pending_path_,
                  &file,
                  {line.bytes, line.offset, /*number=*/0, line.is_context}};
    if (std::exchange(timed_file_, file.inode()) != file.inode()) times_ = {};
    // The first line of a file may have begun in its predecessor.
    const uint64_t last =
        std::min(line.offset + line.bytes.size(), std::max(end, file.known_size()));
    if (options_.needs_times && last > 0)
      if (const auto time = times_.At(file, last - 1, file.known_size()); time.ok())
        match.time = *time;
    record.offset = FileOffset(line.offset + line.bytes.size());
    return reported = on_match(match);
  };
  absl::Status searched;
  if (record.range_bytes != 0) {
    CallingListener listener(report);
    searched = search_.RunLines(file, {record.offset.bytes(), end}, listener).status();
    record.range_bytes = end - record.offset.bytes();
  } else {
    const auto saved = contexts_.extract(pending_path_);
    TrailingContext context = saved ? saved.mapped() : TrailingContext();
    if (FoundLine line{record.bytes, record.offset.bytes()}; context.Selects(search_, line))
      searched = report(line);
    ContinueContext(pending_path_, context);
  }
  APPENDFS_RETURN_IF_ERROR(reported);
  if (HasReason(searched, v1::INTERRUPTED)) return searched;
  if (IsTemporarilyUnavailable(searched) && record.range_bytes != 0) return absl::OkStatus();
  if (!searched.ok()) options_.fail(WithPath(pending_path_, searched));
  pending_.reset();
  return absl::OkStatus();
}

}  // namespace appendfs::cli
