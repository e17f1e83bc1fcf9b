#include "common/security/join_token.h"

#include <glog/logging.h>

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_split.h"
#include "common/os/file_system.h"
#include "common/os/small_input.h"
#include "common/security/secrets.h"
#include "common/security/subject.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/util/address.h"

namespace appendfs {
namespace {

constexpr std::string_view kVariable = "APPENDFS_JOIN=";
constexpr std::string_view kNone = "none";
constexpr size_t kHashCharacters = 43;    // the length of a SHA-256 hash in Base64
constexpr size_t kRandomCharacters = 43;  // the length of NewSecret()

bool IsWebSafeBase64(std::string_view text) {
  return std::ranges::all_of(text, [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) || c == '-' || c == '_';
  });
}

}  // namespace

std::string NewInvitationSecret(v1::Role role) { return StrCat(RoleName(role), "_", NewSecret()); }

v1::Role InvitedRole(const JoinToken& token) {
  const std::string_view secret = token.secret;
  if (secret.size() <= kRandomCharacters) return v1::ROLE_UNSPECIFIED;
  return ParseRole(secret.substr(0, secret.size() - kRandomCharacters - 1))
      .value_or(v1::ROLE_UNSPECIFIED);
}

std::string ToText(const JoinToken& token) {
  return StrCat(token.masters, "/", token.authority, "/", token.secret);
}

absl::StatusOr<JoinToken> ParseJoinToken(std::string_view text) {
  const auto wrong = [](std::string_view why) {
    return MakeError(v1::INVALID,
                     StrCat("invalid join token: ", why,
                            "; use the whole line that 'appendfs admin invite' printed"));
  };
  // An environment variable or a Kubernetes Secret may have been filled from a file.
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  text = FromAbsl(absl::StripAsciiWhitespace(ToAbsl(text)));
  if (text.starts_with(kVariable)) text.remove_prefix(kVariable.size());
  if (text.empty()) return wrong("it is empty");
  const std::vector<std::string> parts = absl::StrSplit(ToAbsl(text), '/');
  if (parts.size() != 3) return wrong("it is not HOST:PORT/HASH/SECRET");
  if (parts[1].size() != kHashCharacters || !IsWebSafeBase64(parts[1]))
    return wrong(StrCat("the part between the slashes must be ", kHashCharacters,
                        " letters, digits, '-' and '_'"));
  if (parts[2].empty() || !IsWebSafeBase64(parts[2])) return wrong("its end is missing or damaged");
  // Only after the checks above is it certain that this part is not the secret, and may appear in
  // an error.
  const absl::StatusOr<std::string> masters = ParseAddresses(parts[0], kMasterPort);
  if (!masters.ok()) return wrong(FromAbsl(masters.status().message()));
  return JoinToken{.masters = *masters, .authority = parts[1], .secret = parts[2]};
}

absl::StatusOr<std::optional<JoinToken>> LoadJoinToken(FileSystem& files,
                                                       const std::string& value) {
  std::string text = value;
  if (value.starts_with('/')) {
    absl::StatusOr<std::string> read = ReadInputFile(files, value);
    if (HasReason(read.status(), v1::NO_ENTRY)) read = std::string();
    APPENDFS_RETURN_IF_ERROR(read.status());
    text = *std::move(read);
  }
  absl::StripAsciiWhitespace(&text);
  LOG_IF(WARNING, text.empty() && !value.empty())
      << "the join file " << value << " (--join) is empty or missing, so there is no join token";
  if (text.empty() || text == kNone) return std::nullopt;
  return ParseJoinToken(text);
}

}  // namespace appendfs
