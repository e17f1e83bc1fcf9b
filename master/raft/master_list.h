#pragma once

#include <string_view>

#include "common/status.h"
#include "master/raft/raw_raft_node.h"
#include "proto/consensus.pb.h"
#include "proto/masters.pb.h"

namespace appendfs {

// The advice for a master that cannot continue with its data directory. It never says to delete the
// directory, because this master cannot verify that the others have everything.
inline constexpr std::string_view kRejoinAdvice =
    "if 'appendfs admin masters' shows a leader, move this master's data directory aside and start "
    "it with --join";

// Returns null if `master` is not in the list.
const v1::MasterMember* FindMember(const v1::MasterList& masters, MemberId master);
// Adds the member, or replaces the one with the same id.
void PutMember(v1::MasterList& masters, const v1::MasterMember& member);
void RemoveMember(v1::MasterList& masters, uint64_t member);

// Returns WRONG_SERVER if `master` has been removed. Ids are never reused, so an id above all
// assigned ones belongs to a new master that this list does not know yet.
absl::Status CheckNotRemoved(const v1::MasterList& masters, MemberId master);

// Checks whether the sender of `hello` may belong to this or a newer membership. Returns
// WRONG_SERVER if it was removed, and STALE_COMMAND if it is from an older generation. Both are
// permanent, and the sender must exit.
absl::Status CheckBelongs(const v1::MasterList& masters, const v1::ConsensusHello& hello);

// Checks the list of a standalone master, which has no members. Returns STALE_COMMAND if the sender
// of `hello` became a master after this list was stored, so that the list is from an old copy.
absl::Status CheckNotOutdated(const v1::MasterList& masters, const v1::ConsensusHello& hello);

}  // namespace appendfs
