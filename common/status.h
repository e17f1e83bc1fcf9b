#pragma once

#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "proto/types.pb.h"

namespace appendfs {

using v1::Reason;

// Returns an absl::Status that carries a Reason as its payload. The message should be one line that
// names the object, the cause and, if there is one, the remedy.
absl::Status MakeError(Reason reason, std::string_view message);

// Returns the Reason that a status carries. For a status without one, returns the Reason closest to
// its code; for OK, REASON_UNSPECIFIED.
Reason ReasonOf(const absl::Status& status);
inline bool HasReason(const absl::Status& status, Reason reason) {
  return !status.ok() && ReasonOf(status) == reason;
}

// A detail distinguishes errors that share a Reason (proto/types.proto).
absl::Status WithDetail(v1::Error::Detail detail, absl::Status status);
v1::Error::Detail DetailOf(const absl::Status& status);
// Returns true if the cluster has not revoked the caller, but does not know it any more: it was
// restored with a new CA, or has retired the host. A mount spools until its host has joined again.
inline bool NeedsNewJoin(const absl::Status& status) {
  const v1::Error::Detail detail = DetailOf(status);
  return detail == v1::Error::UNTRUSTED_SERVER || detail == v1::Error::RETIRED;
}
// Records that the message names this path of the cluster, in single quotes. A guest is shown only
// messages whose paths are all recorded (master/calls/guest_redaction.h).
absl::Status WithPath(std::string_view path, absl::Status status);

// One table maps each Reason to an errno, to an absl status code (which equals the gRPC code), and
// to a readable name.
int ToErrno(Reason reason);
int ToErrno(const absl::Status& status);  // returns 0 for an OK status
// Returns `status` unchanged, except that ToErrno reports the errno of `cause`. For example, an
// append that is in doubt because the disks are full fails with ENOSPC.
absl::Status WithErrnoOf(Reason cause, absl::Status status);
absl::StatusCode ToCode(Reason reason);
std::string_view ReasonName(Reason reason);

// Returns true if a retry may succeed without any intervention, for example because the peer is
// down, is starting, or has timed out.
bool IsTransient(const absl::Status& status);

// Convert errors to and from the form in which streams and batched responses carry them.
v1::Error ToProto(const absl::Status& status);  // `status` must not be OK
absl::Status FromProto(const v1::Error& error);

// Returns the error for a failed system call, such as "open /x: No such file or directory", with
// the Reason that the errno maps to.
absl::Status ErrnoError(std::string_view call, std::string_view thing, int error_number);

}  // namespace appendfs

// Returns early from a function that returns absl::Status or StatusOr.
#define APPENDFS_RETURN_IF_ERROR(expression)                                \
  do {                                                                      \
    if (absl::Status status_ = (expression); !status_.ok()) return status_; \
  } while (false)

#define APPENDFS_CONCAT_(a, b) a##b
#define APPENDFS_CONCAT(a, b) APPENDFS_CONCAT_(a, b)
#define APPENDFS_ASSIGN_OR_RETURN(declaration, expression)            \
  auto APPENDFS_CONCAT(status_or_, __LINE__) = (expression);          \
  if (!APPENDFS_CONCAT(status_or_, __LINE__).ok())                    \
    return std::move(APPENDFS_CONCAT(status_or_, __LINE__)).status(); \
  declaration = *std::move(APPENDFS_CONCAT(status_or_, __LINE__))
