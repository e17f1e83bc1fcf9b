#include "master/raft/master_list.h"

#include <algorithm>

#include "common/str_cat.h"

namespace appendfs {

const v1::MasterMember* FindMember(const v1::MasterList& masters, MemberId master) {
  for (const v1::MasterMember& member : masters.masters())
    if (MemberId(member.member_id()) == master) return &member;
  return nullptr;
}

void PutMember(v1::MasterList& masters, const v1::MasterMember& member) {
  masters.set_next_member_id(std::max(masters.next_member_id(), member.member_id() + 1));
  for (v1::MasterMember& there : *masters.mutable_masters())
    if (there.member_id() == member.member_id()) {
      there = member;
      return;
    }
  *masters.add_masters() = member;
}

void RemoveMember(v1::MasterList& masters, uint64_t member) {
  auto& all = *masters.mutable_masters();
  all.erase(std::remove_if(all.begin(), all.end(),
                           [&](const v1::MasterMember& one) { return one.member_id() == member; }),
            all.end());
}

absl::Status CheckNotRemoved(const v1::MasterList& masters, MemberId master) {
  if (master.value() >= masters.next_member_id() || FindMember(masters, master))
    return absl::OkStatus();
  return MakeError(
      v1::WRONG_SERVER,
      StrCat("master ", master, " was removed from its cluster; to add it back: ", kRejoinAdvice));
}

absl::Status CheckBelongs(const v1::MasterList& masters, const v1::ConsensusHello& hello) {
  const uint64_t ours = masters.generation(), theirs = hello.generation();
  // A master that is joining does not know the generation yet, and sends 0.
  if (theirs != 0 && theirs < ours)
    return MakeError(
        v1::STALE_COMMAND,
        StrCat("this master is obsolete, because the cluster was recovered without it: ",
               kRejoinAdvice));
  if (theirs > ours) return absl::OkStatus();
  return CheckNotRemoved(masters, MemberId(hello.from()));
}

absl::Status CheckNotOutdated(const v1::MasterList& masters, const v1::ConsensusHello& hello) {
  const uint64_t ours = masters.generation(), theirs = hello.generation();
  const bool is_unknown = ours != 0 && theirs == ours && hello.from() >= masters.next_member_id();
  if (theirs <= ours && !is_unknown) return absl::OkStatus();
  return MakeError(
      v1::STALE_COMMAND,
      StrCat("this master must not serve alone, because its data directory is an old copy from "
             "before master ",
             hello.address(), " joined the cluster. Start it with its newest data directory, or, ",
             kRejoinAdvice,
             ". If all other masters are permanently lost, see appendfs-master --alone"));
}

}  // namespace appendfs
