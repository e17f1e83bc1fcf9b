#include "client/follow/follow_cursor.h"

#include <array>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr char kCursorVersion[] = "afc1";

// Adds one word's target, log or file to `cursor`. Returns false if the word is malformed.
bool ParseCursorWord(absl::string_view word, FollowCursor& cursor) {
  const std::vector<absl::string_view> fields = absl::StrSplit(word, ',');
  std::string bytes;
  std::array<uint64_t, 6> numbers = {};
  if (fields.size() < 2 || fields.size() > 2 + numbers.size() ||
      !absl::WebSafeBase64Unescape(fields[1], &bytes))
    return false;
  for (size_t i = 2; i < fields.size(); ++i)
    if (!absl::SimpleAtoi(fields[i], &numbers[i - 2])) return false;
  if (fields[0] == "t") {
    if (fields.size() > 2)
      (numbers[2] == 0 ? cursor.lost_names : cursor.rotated_ends)[InodeId(numbers[0])] = numbers[1];
    else
      cursor.targets.push_back({bytes, {}});
    return true;
  }
  if (cursor.targets.empty()) return false;
  std::vector<FollowCursor::Log>& logs = cursor.targets.back().logs;
  if (fields[0] == "l") {
    logs.push_back({bytes, InodeId(numbers[0]), {}, InodeId(numbers[1])});
    return true;
  }
  if (fields[0] != "f" || logs.empty()) return false;
  logs.back().files.push_back({InodeId(numbers[0]), numbers[1], static_cast<uint32_t>(numbers[2]),
                               InodeId(numbers[3]), numbers[4], numbers[5] != 0, bytes});
  return true;
}

}  // namespace

absl::StatusOr<FollowCursor> FollowCursor::Parse(std::string_view text) {
  absl::Status damaged = MakeError(v1::INVALID, "the cursor is damaged, or is not a cursor");
  const std::vector<absl::string_view> words = absl::StrSplit(ToAbsl(text), ' ');
  uint32_t crc32c = 0;
  if (words.size() < 3 || !absl::SimpleAtoi(words.back(), &crc32c) ||
      crc32c != Crc32c(text.substr(0, text.rfind(' '))))
    return damaged;
  if (words[0] != kCursorVersion)
    return MakeError(v1::INVALID, "the cursor is from a newer release: upgrade this client");
  FollowCursor cursor{.cluster_uuid = std::string(words[1])};
  for (size_t i = 2; i + 1 < words.size(); ++i)
    if (!ParseCursorWord(words[i], cursor)) return damaged;
  if (!cursor.targets.empty() && cursor.targets.back().path.empty()) {
    for (Log& log : cursor.targets.back().logs) cursor.ended = std::move(log.files);
    cursor.targets.pop_back();
  }
  return cursor;
}

std::string FollowCursor::ToText() const {
  std::string text = StrCat(kCursorVersion, " ", cluster_uuid);
  const auto add = [&text](const Target& target) {
    text += StrCat(" t,", absl::WebSafeBase64Escape(target.path));
    for (const Log& log : target.logs) {
      text += StrCat(" l,", absl::WebSafeBase64Escape(log.path), ",", log.newest.value(), ",",
                     log.directory.value());
      for (const Position& file : log.files)
        text += StrCat(" f,", absl::WebSafeBase64Escape(file.prefix), ",", file.inode.value(), ",",
                       file.offset, ",", file.crc32c, ",", file.log.value(), ",", file.log_offset,
                       file.may_vanish ? ",1" : ",0");
    }
  };
  for (const Target& target : targets) add(target);
  if (!ended.empty()) add({.logs = {{.files = ended}}});
  for (const auto& [directory, next] : lost_names)
    text += StrCat(" t,,", directory.value(), ",", next);
  for (const auto& [log, end] : rotated_ends) text += StrCat(" t,,", log.value(), ",", end, ",1");
  return StrCat(text, " ", Crc32c(text));
}

}  // namespace appendfs
