#include "master/chunks/recovery/recovery_replicas.h"

#include <algorithm>

#include "common/planted.h"
#include "common/str_cat.h"

namespace appendfs {

RecoveryReplicas::Replica* RecoveryReplicas::Find(ServerId server) {
  for (Replica& replica : replicas_)
    if (replica.server == server) return &replica;
  return nullptr;
}

size_t RecoveryReplicas::Members() const {
  return static_cast<size_t>(
      std::count_if(replicas_.begin(), replicas_.end(), [](const auto& r) { return r.member; }));
}

size_t RecoveryReplicas::UpMembers() const {
  return static_cast<size_t>(std::count_if(replicas_.begin(), replicas_.end(),
                                           [](const auto& r) { return r.member && r.up; }));
}

size_t RecoveryReplicas::UpSealedElsewhere() const {
  return static_cast<size_t>(std::count_if(replicas_.begin(), replicas_.end(), [](const auto& r) {
    return r.sealed_elsewhere && r.up;
  }));
}

size_t RecoveryReplicas::Answered() const {
  return static_cast<size_t>(std::count_if(replicas_.begin(), replicas_.end(), [](const auto& r) {
    return r.fence == Fence::kAnswered;
  }));
}

size_t RecoveryReplicas::Trusted() const {
  return static_cast<size_t>(std::ranges::count_if(replicas_, [](const Replica& r) {
    return r.fence == Fence::kAnswered && !r.answer->in_doubt;
  }));
}

bool RecoveryReplicas::HasFenceInFlight() const {
  return std::ranges::any_of(
      replicas_, [](const Replica& r) { return r.member && r.up && r.fence == Fence::kSent; });
}

bool RecoveryReplicas::LacksData(size_t needed) const {
  const auto may_help = std::ranges::count_if(replicas_, [](const Replica& r) {
    return (r.member || r.sealed_elsewhere) && r.fence != Fence::kUnusable &&
           !(r.answer && r.answer->in_doubt);
  });
  return static_cast<size_t>(may_help) < needed;
}

bool RecoveryReplicas::IsUnreachable(const Replica& source) const {
  return !source.cut_from.empty() && std::ranges::all_of(replicas_, [&](const Replica& other) {
    return &other == &source || !other.member || !other.up ||
           std::ranges::count(source.cut_from, other.server) > 0;
  });
}

std::string RecoveryReplicas::DescribeAnswers(size_t needed) const {
  std::string text = StrCat(Trusted(), " of ", Members(), " replicas have answered, ", needed,
                            needed == 1 ? " is needed" : " are needed");
  for (const Replica& replica : replicas_)
    if (replica.answer && replica.answer->in_doubt)
      text += StrCat("; server ", replica.server, " has ", replica.answer->durable_length,
                     " bytes, but its disk has lost writes");
  if (!LacksData(needed)) return text;
  const auto unusable = std::ranges::count_if(
      replicas_, [](const Replica& r) { return r.member && r.fence == Fence::kUnusable; });
  text += unusable > 0
              ? StrCat("; ", unusable, " are missing or damaged, so bring their disks back")
              : "; start the servers on their current disks";
  return text + ", or see 'appendfs admin force-seal'";
}

size_t RecoveryReplicas::LiveHolders() const {
  return static_cast<size_t>(std::count_if(replicas_.begin(), replicas_.end(),
                                           [](const auto& r) { return r.holds && r.up; }));
}

size_t RecoveryReplicas::CopiesInFlight() const {
  return static_cast<size_t>(std::count_if(replicas_.begin(), replicas_.end(),
                                           [](const auto& r) { return r.copying && r.up; }));
}

std::vector<const RecoveryReplicas::Replica*> RecoveryReplicas::LongestAnswers(
    size_t needed, bool with_doubtful) const {
  std::vector<const Replica*> answered, source;
  for (const Replica& replica : replicas_)
    if (replica.fence == Fence::kAnswered && (with_doubtful || !replica.answer->in_doubt))
      answered.push_back(&replica);
  auto sealed = std::find_if(answered.begin(), answered.end(),
                             [](const Replica* r) { return r->answer->sealed; });
  while (source.empty() && answered.size() >= needed) {
    uint64_t length = 0;
    for (const Replica* replica : answered)
      length = PLANTED(kAgreeOnShortest) && replica != answered.front()
                   ? std::min(length, replica->answer->durable_length)
                   : std::max(length, replica->answer->durable_length);
    if (sealed != answered.end()) length = (*sealed)->answer->durable_length;
    for (const Replica* replica : answered)
      if (replica->answer->durable_length == length && replica->up) source.push_back(replica);
    // The others have all acknowledged bytes too, and could not copy the rest.
    if (source.size() == 1 && sealed == answered.end() && !with_doubtful &&
        IsUnreachable(*source.front()) &&
        static_cast<size_t>(std::ranges::count_if(answered, [&](const Replica* r) {
          return r->up && r->answer->durable_length < length;
        })) >= needed)
      source.clear();
    if (!source.empty() || sealed != answered.end()) break;
    std::erase_if(answered, [&](const Replica* r) { return r->answer->durable_length == length; });
    sealed = answered.end();
  }
  return source;
}

const RecoveryReplicas::Replica& RecoveryReplicas::BestSource(
    const std::vector<const Replica*>& longest, ServerId primary) {
  // Replicas of equal length have the same bytes, unless a disk returned bad data. In that case
  // prefer replicas that agree with each other, then a sealed one, then the primary.
  const Replica* best = nullptr;
  long best_score = -1;
  for (const Replica* candidate : longest) {
    long agreeing = std::count_if(longest.begin(), longest.end(), [&](const Replica* other) {
      return SameBytes(*candidate->answer, *other->answer);
    });
    long score =
        4 * agreeing + (candidate->answer->sealed ? 2 : 0) + (candidate->server == primary ? 1 : 0);
    if (score > best_score) {
      best = candidate;
      best_score = score;
    }
  }
  return *best;
}

bool RecoveryReplicas::SameBytes(const FenceAnswer& a, const FenceAnswer& b) {
  return a.durable_length == b.durable_length && (a.durable_length == 0 || a.crc32c == b.crc32c);
}

void RecoveryReplicas::MarkHolders(const FenceAnswer& agreed) {
  for (Replica& replica : replicas_)
    if (replica.answer && SameBytes(*replica.answer, agreed)) replica.holds = true;
}

}  // namespace appendfs
