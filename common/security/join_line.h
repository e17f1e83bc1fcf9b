#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/status.h"
#include "proto/security.pb.h"

namespace appendfs {

class FileSystem;

// An invitation to a closed cluster, in one line that is passed on as a secret:
// m1:9400,m2:9400/HASH/SECRET
struct JoinLine {
  std::string masters;    // host:port, several separated by commas
  std::string authority;  // KeyHash of whoever signs for the masters
  std::string secret;     // sent only to whom that authority has signed a master's certificate
};

// A secret for a new invitation: "ROLE_" and 43 random characters. The prefix lets a program reject
// an invitation for another role without using it up. The master does not rely on it.
std::string NewInvitationSecret(v1::Role role);
// ROLE_UNSPECIFIED if the secret has no prefix, as those of older masters.
v1::Role InvitedRole(const JoinLine& line);

std::string ToText(const JoinLine& line);
// INVALID says what is wrong, without the secret. "APPENDFS_JOIN=" may stand before it.
absl::StatusOr<JoinLine> ParseJoinLine(std::string_view text);
// The same of what a program was given: a line, or the absolute path of a file that has it. No
// invitation: "none", nothing, a file that is empty or not there.
absl::StatusOr<std::optional<JoinLine>> JoinLineFrom(FileSystem& files, const std::string& given);

}  // namespace appendfs
