#pragma once

#include <optional>
#include <string_view>

#include "common/status.h"
#include "proto/types.pb.h"

namespace appendfs {

// Classifies the errors that the master and primaries return for appends, and builds the errors
// that applications finally see. Used by AppenderCore.

// Returns true if this error from a primary is a final rejection of the batch.
bool IsDefinite(Reason reason);
// Returns true if this error from the master or a primary means that the record can never be
// appended, whatever an operator does.
bool IsPermanent(Reason reason);
// Returns true if a working cluster refuses the file's appends for lack of quota or free space.
bool IsOutOfSpace(const absl::Status& status);
// Returns true if a primary rejected the batch's grant (capability token): it does not know the
// signing key (any more, or yet), or the grant belongs to another client. The master can issue a
// new grant.
bool IsGrantError(Reason reason);
// Returns true if retrying the request to the master may succeed.
bool MayRetryTailRequest(const absl::Status& status);

// Returns `refusal` with a payload: those of the client's last batches that are in the file. The
// master sends them if the file cannot grow, because it is sealed or gets no new chunk.
absl::Status WithAcceptedBatches(absl::Status refusal, const v1::ClientMemory& accepted);
// Returns the NOT_PERMITTED error for a sealed file, with that payload.
absl::Status SealedError(const v1::ClientMemory& accepted);
// Returns the payload of an error from the two functions above, or nullopt for any other error.
std::optional<v1::ClientMemory> AcceptedBeforeRefusal(const absl::Status& refusal);

// Returns an IN_DOUBT error: the append may be in the file, at most once. `what` describes the
// event, and `last` is the last failure before it (OK if none is known).
absl::Status InDoubtError(std::string_view what, const absl::Status& last);
// Returns the TIMED_OUT error for an append that is certainly not in the file.
absl::Status NotSentError(const absl::Status& last);
// Returns the error of a call that has timed out while its records stay queued. It is IN_DOUBT,
// because callers take any other reason to mean that a record will never be in the file.
absl::Status StillQueuedError(const absl::Status& last);

}  // namespace appendfs
