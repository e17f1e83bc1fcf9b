#include "common/security/identity_file.h"

#include <glog/logging.h>

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/os/file_system.h"
#include "common/os/small_input.h"
#include "common/security/external_pki.h"
#include "common/str_cat.h"
#include "common/util/address_list.h"

namespace appendfs {
namespace {

constexpr std::string_view kPemBegin = "-----BEGIN ";
constexpr std::string_view kMasters = "masters", kState = "state", kKeys = "keys",
                           kGrantKeys = "grant-keys";
constexpr std::string_view kRefusesOpen = "refuses-open", kEnded = "ended";
constexpr std::string_view kRemedy =
    "restore it from a backup, or remove it and join again with a join token from 'appendfs admin "
    "invite'";

std::string StateLine(const v1::SecurityState& state) {
  std::string line = StrCat(state.number());
  if (state.refuses_open()) line += StrCat(" ", kRefusesOpen);
  std::vector<std::string> ended;
  for (const uint64_t number : state.ended()) ended.push_back(StrCat(number));
  // A release that does not know ranges refuses the file, instead of accepting those identities.
  for (const v1::IdentityRange& range : state.ended_ranges())
    ended.push_back(StrCat(range.first(), "-", range.last()));
  return ended.empty() ? line : StrCat(line, " ", kEnded, " ", absl::StrJoin(ended, ","));
}

std::optional<uint64_t> Number(std::string_view digits) {
  uint64_t number = 0;
  const char* const end = digits.data() + digits.size();
  const auto [last, error] = std::from_chars(digits.data(), end, number);
  if (error != std::errc() || last != end) return std::nullopt;
  return number;
}

// Adds a revoked identity ("7") or a range of them ("9-12"). Returns false if `text` is neither.
bool AddEnded(std::string_view text, v1::SecurityState& state) {
  const size_t hyphen = text.find('-');
  const std::optional<uint64_t> first = Number(text.substr(0, hyphen));
  if (!first) return false;
  if (hyphen == text.npos) {
    state.add_ended(*first);
    return true;
  }
  const std::optional<uint64_t> last = Number(text.substr(hyphen + 1));
  if (!last || *last < *first) return false;
  v1::IdentityRange& range = *state.add_ended_ranges();
  range.set_first(*first);
  range.set_last(*last);
  return true;
}

std::optional<v1::SecurityState> ParseState(std::string_view value) {
  const std::vector<std::string> words =
      absl::StrSplit(ToAbsl(value), absl::ByAnyChar(" \t"), absl::SkipEmpty());
  const std::optional<uint64_t> number = words.empty() ? std::nullopt : Number(words[0]);
  if (!number) return std::nullopt;
  v1::SecurityState state;
  state.set_number(*number);
  for (size_t i = 1; i < words.size(); ++i) {
    if (words[i] == kRefusesOpen) {
      state.set_refuses_open(true);
    } else if (words[i] == kEnded && i + 1 < words.size()) {
      for (const auto one : absl::StrSplit(words[++i], ','))
        if (!AddEnded(FromAbsl(one), state)) return std::nullopt;
    } else {
      return std::nullopt;
    }
  }
  return state;
}

// Returns the value of the "keys" line, such as "5:2,7:1".
std::string KeysText(const v1::SecurityState& state) {
  std::string text;
  for (const v1::KeyFloor& floor : state.keys())
    text += StrCat(text.empty() ? "" : ",", floor.number(), ":", floor.key());
  return text;
}

void ParseKeys(std::string_view text, v1::SecurityState& state) {
  for (const auto one : absl::StrSplit(ToAbsl(text), ',', absl::SkipEmpty())) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(one, absl::MaxSplits(':', 1));
    const std::optional<uint64_t> number = Number(parts.first), key = Number(parts.second);
    if (!number || !key) continue;
    v1::KeyFloor& floor = *state.add_keys();
    floor.set_number(*number);
    floor.set_key(*key);
  }
}

// Returns the value of the "grant-keys" line, such as "41:BASE64,42:BASE64".
std::string GrantKeysText(const v1::GrantKeys& keys) {
  std::string text;
  for (const v1::GrantKey& key : keys.keys())
    text += StrCat(text.empty() ? "" : ",", key.number(), ":", absl::Base64Escape(key.key()));
  return text;
}

// Returns no keys if the text is malformed. That is harmless, because the master sends them again.
v1::GrantKeys ParseGrantKeys(std::string_view text) {
  v1::GrantKeys keys;
  for (const auto one : absl::StrSplit(ToAbsl(text), ',', absl::SkipEmpty())) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(one, absl::MaxSplits(':', 1));
    const std::optional<uint64_t> number = Number(parts.first);
    v1::GrantKey& key = *keys.add_keys();
    if (!number || !absl::Base64Unescape(parts.second, key.mutable_key())) return {};
    key.set_number(*number);
  }
  return keys;
}

// The lines before the PEM data. Unknown lines, which a later release may write, are ignored.
struct Head {
  std::string masters;
  std::string state = "0";
  std::string keys, grant_keys;
};

Head ReadHead(std::string_view text) {
  Head head;
  for (const auto line : absl::StrSplit(ToAbsl(text), '\n')) {
    if (FromAbsl(line).starts_with(kPemBegin)) break;
    const std::pair<std::string, std::string> parts = absl::StrSplit(line, absl::MaxSplits(':', 1));
    const auto value = absl::StripAsciiWhitespace(parts.second);
    if (parts.first == kMasters) head.masters = std::string(value);
    if (parts.first == kState) head.state = std::string(value);
    if (parts.first == kKeys) head.keys = std::string(value);
    if (parts.first == kGrantKeys) head.grant_keys = std::string(value);
  }
  return head;
}

absl::StatusOr<std::string> ReadPrivately(FileSystem& files, const std::string& path) {
  const auto refuse = [&](std::string_view why) {
    return MakeError(v1::ACCESS_DENIED, StrCat(path, ": ", why));
  };
  absl::StatusOr<std::unique_ptr<File>> file = files.Open(path, FileSystem::OpenMode::kRead);
  if (HasReason(file.status(), v1::ACCESS_DENIED))
    return refuse(
        "this user cannot read the identity file; run the command as its owner, or join to get "
        "your own identity");
  APPENDFS_RETURN_IF_ERROR(file.status());
  absl::StatusOr<std::string> text = ReadInputFile(files, path);
  if (HasReason(text.status(), v1::INVALID))
    return MakeError(v1::INVALID, StrCat(text.status().message(), "; if it is damaged, ", kRemedy));
  APPENDFS_RETURN_IF_ERROR(text.status());
  APPENDFS_ASSIGN_OR_RETURN(const bool is_open, (*file)->IsOpenToOthers());
  if (!is_open) return text;
  return refuse(
      StrCat("every user can read this secret; run 'chmod 600 ", path,
             "', and if another user may have read it, join again and revoke the old identity"));
}

}  // namespace

void AddMasters(const std::string& masters, StoredIdentity& stored) {
  stored.masters = absl::StrJoin(
      MergeAddresses(SplitAddressList(stored.masters), SplitAddressList(masters)), ",");
}

absl::StatusOr<StoredIdentity> ReadIdentityFile(FileSystem& files, const std::string& path) {
  if (IsPkiDirectory(files, path)) return ReadPkiDirectory(files, path);
  APPENDFS_ASSIGN_OR_RETURN(const std::string text, ReadPrivately(files, path));
  const auto wrong = [&](std::string_view why) {
    return MakeError(v1::INVALID, StrCat(path, ": ", why, "; ", kRemedy));
  };
  if (FromAbsl(absl::StripAsciiWhitespace(text)).empty()) return wrong("the file is empty");
  Head head = ReadHead(text);
  std::optional<v1::SecurityState> state = ParseState(head.state);
  if (!state) return wrong(StrCat("its line '", kState, "' cannot be read"));
  ParseKeys(head.keys, *state);
  absl::StatusOr<std::shared_ptr<const Identity>> identity = Identity::FromPem(text);
  if (!identity.ok()) return wrong(FromAbsl(identity.status().message()));
  return StoredIdentity{*std::move(identity), std::move(head.masters), *std::move(state),
                        ParseGrantKeys(head.grant_keys)};
}

std::string MastersInFile(FileSystem& files, const std::string& path) {
  const absl::StatusOr<std::string> text = ReadInputFile(files, path);
  LOG_IF(WARNING, HasReason(text.status(), v1::INVALID)) << text.status().message();
  return text.ok() ? ReadHead(*text).masters : "";
}

absl::Status WriteIdentityFile(FileSystem& files, const std::string& path,
                               const StoredIdentity& stored) {
  // An external tool manages a PKI directory, so never write to it.
  if (IsPkiDirectory(files, path)) return absl::OkStatus();
  std::string head =
      StrCat(kMasters, ": ", stored.masters, "\n", kState, ": ", StateLine(stored.state), "\n");
  if (!stored.state.keys().empty()) head += StrCat(kKeys, ": ", KeysText(stored.state), "\n");
  if (!stored.grant_keys.keys().empty())
    head += StrCat(kGrantKeys, ": ", GrantKeysText(stored.grant_keys), "\n");
  return ReplacePrivateFile(files, path, head + stored.identity->ToPem());
}

absl::StatusOr<StoredIdentity> ReadIdentityFile(const std::string& path) {
  return ReadIdentityFile(*MakePosixFileSystem(), path);
}
absl::Status WriteIdentityFile(const std::string& path, const StoredIdentity& stored) {
  return WriteIdentityFile(*MakePosixFileSystem(), path, stored);
}

}  // namespace appendfs
