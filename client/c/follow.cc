#include <algorithm>
#include <memory>
#include <utility>

#include "client/c/functions.h"
#include "client/c/handles.h"
#include "client/c/path_lookup.h"
#include "common/str_cat.h"

namespace appendfs::c {

absl::StatusOr<appendfs_follower*> Follow(appendfs_file* file, uint64_t from, char delimiter) {
  APPENDFS_RETURN_IF_ERROR(file->CheckReading());
  if (from == APPENDFS_END) {
    APPENDFS_ASSIGN_OR_RETURN(from, file->file->Size());
  }
  const RecordReader::Options records{.start = FileOffset(from), .delimiter = delimiter};
  return new appendfs_follower{.client = file->client,
                               .reader = std::make_unique<RecordReader>(file->file, records)};
}

namespace {

constexpr size_t kMaxGapMessages = 10'000;

void AddGap(appendfs_follower& follower, const std::string& path, std::string_view text) {
  follower.gap_messages[follower.gaps++] = StrCat(path, ": ", text);
  if (follower.gap_messages.size() > kMaxGapMessages)
    follower.gap_messages.erase(follower.gap_messages.begin());
}

absl::StatusOr<appendfs_follower*> StartFollower(appendfs_client* client,
                                                 LogFollower::Target target, FollowOptions options,
                                                 uint64_t from) {
  const std::string path = target.path;
  if (!path.starts_with('/'))
    return MakeError(v1::INVALID, StrCat("'", path, "': the path must be absolute"));
  auto follower = std::make_unique<appendfs_follower>(appendfs_follower{.client = client->client});
  options.skips_rotated = [from](const std::string&, const FileStatus&) {
    return from == APPENDFS_END;
  };
  options.find_start = [from](const std::string&, const FileStatus&,
                              const std::shared_ptr<File>& file) -> absl::StatusOr<ByteRange> {
    if (from != APPENDFS_END) return ByteRange{from, 0};
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t size, file->Size());
    return ByteRange{size, size};
  };
  options.on_event = [&self = *follower](const std::string& log, FollowEvent event) {
    if (event == FollowEvent::kRewound) AddGap(self, log, kRewoundMessage);
    if (event == FollowEvent::kOutdated) AddGap(self, log, kOutdatedMessage);
  };
  options.on_gap = [&self = *follower](const std::string& log, const LogGap& gap) {
    AddGap(self, log, DescribeGap(gap));
  };
  auto by_name = LogFollower::Create(*client->client, {std::move(target)}, std::move(options));
  if (!by_name.ok()) return WithPath(path, by_name.status());
  follower->by_name = *std::move(by_name);
  return follower.release();
}

// Waits for at most `wait`, and returns true if the follower has a new record.
absl::StatusOr<bool> Advance(appendfs_follower& follower, std::chrono::milliseconds wait) {
  if (follower.reader) {
    APPENDFS_ASSIGN_OR_RETURN(auto next, follower.reader->Next(wait));
    if (next) follower.record = std::move(next->bytes);
    return next.has_value();
  }
  APPENDFS_ASSIGN_OR_RETURN(auto next, follower.by_name->Next(wait));
  if (!next) return false;
  follower.record = std::move(next->bytes);
  follower.path = next->path;
  return true;
}

}  // namespace

absl::StatusOr<appendfs_follower*> FollowName(appendfs_client* client, const char* path,
                                              uint64_t from, char delimiter) {
  return StartFollower(client, {path}, {.delimiter = delimiter}, from);
}

absl::StatusOr<appendfs_follower*> FollowLogs(appendfs_client* client, const char* pattern,
                                              const char* cursor, uint64_t from, char delimiter) {
  if (from != 0 && from != APPENDFS_END)
    return MakeError(v1::INVALID, "a follower of several logs starts at 0 or at APPENDFS_END");
  const auto kind =
      HasWildcard(pattern) ? LogFollower::Target::Kind::kPattern : LogFollower::Target::Kind::kPath;
  FollowOptions options{.delimiter = delimiter, .cursor = cursor == nullptr ? "" : cursor};
  if (from == 0) options.history.emplace();
  return StartFollower(client, {pattern, kind}, std::move(options), from);
}

const char* RecordPath(const appendfs_follower* follower) { return follower->path.c_str(); }

uint64_t Gaps(const appendfs_follower* follower) { return follower->gaps; }

const char* GapMessage(const appendfs_follower* follower, uint64_t number) {
  const auto found = follower->gap_messages.find(number);
  return found == follower->gap_messages.end() ? "" : found->second.c_str();
}

absl::StatusOr<const char*> Cursor(appendfs_follower* follower) {
  if (follower->reader)
    return MakeError(v1::NOT_SUPPORTED, "only a follower of names has a cursor");
  APPENDFS_ASSIGN_OR_RETURN(follower->cursor, follower->by_name->Cursor());
  return follower->cursor.c_str();
}

uint64_t Position(const appendfs_follower* follower) {
  return (follower->reader ? follower->reader->position() : follower->by_name->position()).bytes();
}

absl::StatusOr<ssize_t> Next(appendfs_follower* follower, const char** record, int wait_ms) {
  // A wait without a timeout is a loop of waits of this length.
  constexpr std::chrono::milliseconds kForEver = std::chrono::seconds(1);
  const std::chrono::milliseconds wait =
      wait_ms < 0 ? kForEver : std::chrono::milliseconds(wait_ms);
  do {
    APPENDFS_ASSIGN_OR_RETURN(const bool has_record, Advance(*follower, wait));
    if (!has_record) continue;
    *record = follower->record.data();
    return static_cast<ssize_t>(follower->record.size());
  } while (wait_ms < 0);
  return 0;
}

}  // namespace appendfs::c
