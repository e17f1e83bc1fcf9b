#include "client/append_errors.h"

#include <string>

#include "absl/strings/cord.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr char kAccepted[] = "appendfs.v1.ClientMemory";

}  // namespace

bool IsDefinite(Reason reason) {
  return reason == v1::EOF_MISMATCH || reason == v1::TOO_LARGE || reason == v1::INVALID ||
         reason == v1::NO_SPACE || reason == v1::QUOTA_EXCEEDED;
}

bool IsPermanent(Reason reason) {
  return reason == v1::EOF_MISMATCH || reason == v1::TOO_LARGE || reason == v1::INVALID ||
         reason == v1::NO_ENTRY || reason == v1::NOT_PERMITTED || reason == v1::IS_DIRECTORY ||
         reason == v1::LOCK_LOST;
}

bool IsOutOfSpace(const absl::Status& status) {
  return HasReason(status, v1::QUOTA_EXCEEDED) || HasReason(status, v1::NO_SPACE);
}

bool IsGrantError(Reason reason) {
  return reason == v1::GRANT_OUTDATED || reason == v1::ACCESS_DENIED;
}

bool MayRetryTailRequest(const absl::Status& status) {
  return IsTransient(status) || HasReason(status, v1::QUORUM_LOST) ||
         HasReason(status, v1::SESSION_EXPIRED);
}

absl::Status WithAcceptedBatches(absl::Status refusal, const v1::ClientMemory& accepted) {
  refusal.SetPayload(kAccepted, absl::Cord(accepted.SerializeAsString()));
  return refusal;
}

absl::Status SealedError(const v1::ClientMemory& accepted) {
  return WithAcceptedBatches(
      MakeError(v1::NOT_PERMITTED, "the file is sealed, and was sealed before this append"),
      accepted);
}

std::optional<v1::ClientMemory> AcceptedBeforeRefusal(const absl::Status& refusal) {
  const auto payload = refusal.GetPayload(kAccepted);
  v1::ClientMemory accepted;
  if (!payload || !accepted.ParseFromString(std::string(*payload))) return std::nullopt;
  return accepted;
}

absl::Status InDoubtError(std::string_view what, const absl::Status& last) {
  std::string message = StrCat(what, "; it may be in the file, once");
  if (!last.ok()) message += StrCat(" (last: ", last.message(), ")");
  // The errno is always EIO. After ENOSPC, EDQUOT or EACCES a program would assume that the record
  // is not in the file, and write it again.
  return MakeError(v1::IN_DOUBT, message);
}

absl::Status StillQueuedError(const absl::Status& last) {
  std::string message =
      "the append was not answered in time; it stays queued until the client is closed, so do not "
      "repeat it";
  if (!last.ok()) message += StrCat(" (last: ", last.message(), ")");
  return MakeError(v1::IN_DOUBT, message);
}

absl::Status NotSentError(const absl::Status& last) {
  std::string message = "the append could not be sent in time";
  if (!last.ok()) message += StrCat(": ", last.message());
  return MakeError(v1::TIMED_OUT, message);
}

}  // namespace appendfs
