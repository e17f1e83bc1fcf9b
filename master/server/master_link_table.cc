#include "master/server/master_link_table.h"

#include <algorithm>

namespace appendfs {

void MasterLinkTable::Update(const std::string& self, const std::vector<std::string>& masters) {
  const Duration now = clock_.Monotonic();
  absl::MutexLock lock(&mutex_);
  self_ = self;
  const auto is_removed = [&](const auto& one) {
    return std::ranges::count(masters, one.first) == 0;
  };
  const auto has_expired = [now](const auto& one) { return now - one.second.ended > kExpiry; };
  std::erase_if(by_master_, is_removed);
  for (const std::string& master : masters) {
    Observations& observed = by_master_[master];
    std::erase_if(observed.client_failures, has_expired);
    for (auto* periods : {&observed.failing, &observed.responding}) {
      std::erase_if(*periods, is_removed);
      std::erase_if(*periods, has_expired);
    }
  }
  // These calls prove that this master is running, even if no other master says so.
  if (const auto own = by_master_.find(self); own != by_master_.end()) {
    ProbePeriod& running =
        own->second.responding.try_emplace(self, ProbePeriod{now, now}).first->second;
    if (now - running.ended > kBrokenAfter) running.began = now;
    running.ended = now;
  }
  Evaluate(now);
}

void MasterLinkTable::OnProbe(const std::string& master, const MasterProbe::Result& result) {
  const Duration now = clock_.Monotonic();
  absl::MutexLock lock(&mutex_);
  if (!by_master_.contains(master) || !by_master_.contains(self_)) return;
  Observations& own = by_master_[self_];
  (result.responded ? own.responding : own.failing)[master] = result.period;
  if (!result.responded) return;
  own.failing.erase(master);
  Observations& theirs = by_master_[master] = {};
  for (const v1::BrokenLink& link : result.answer.broken_links()) {
    const ProbePeriod failing = ProbePeriod::FromAges(link.failing(), now);
    if (link.from_master())
      theirs.failing[link.to()] = failing;
    else if (theirs.client_failures.size() < kMaxClientLinks)
      theirs.client_failures[{link.from(), link.to()}] = failing;
  }
  for (const v1::RespondingMaster& other : result.answer.responding())
    theirs.responding[other.address()] = ProbePeriod::FromAges(other.responding(), now);
}

void MasterLinkTable::OnClientReport(const std::string& host, const v1::BrokenLink& link) {
  const ProbePeriod failing = ProbePeriod::FromAges(link.failing(), clock_.Monotonic());
  absl::MutexLock lock(&mutex_);
  if (!by_master_.contains(link.to()) || !by_master_.contains(self_)) return;
  auto& failures = by_master_[self_].client_failures;
  const Link key{host, link.to()};
  if (failures.size() >= kMaxClientLinks && !failures.contains(key)) return;
  // Several clients on one host report periods that begin at different times.
  ProbePeriod& known = failures.try_emplace(key, failing).first->second;
  if (failing.began > known.ended)
    known = failing;
  else
    known = {std::min(known.began, failing.began), std::max(known.ended, failing.ended)};
}

void MasterLinkTable::FillAnswer(v1::LeaderAnswer& answer) const {
  const Duration now = clock_.Monotonic();
  absl::MutexLock lock(&mutex_);
  const auto own = by_master_.find(self_);
  if (own == by_master_.end()) return;
  const auto add = [&](const Link& ends, const ProbePeriod& failing, bool from_master) {
    v1::BrokenLink& link = *answer.add_broken_links();
    link.set_from(ends.first);
    link.set_to(ends.second);
    link.set_from_master(from_master);
    *link.mutable_failing() = failing.ToAges(now);
  };
  for (const auto& [link, failing] : own->second.client_failures) add(link, failing, false);
  for (const auto& [master, failing] : own->second.failing) add({self_, master}, failing, true);
  for (const auto& [master, responding] : own->second.responding) {
    if (master == self_) continue;  // the caller's own probes show that
    v1::RespondingMaster& other = *answer.add_responding();
    other.set_address(master);
    *other.mutable_responding() = responding.ToAges(now);
  }
}

void MasterLinkTable::FillList(v1::ListMastersResponse& list) const {
  absl::MutexLock lock(&mutex_);
  list.mutable_broken_links()->Assign(broken_.begin(), broken_.end());
  for (v1::MasterState& master : *list.mutable_masters())
    master.set_running(running_.contains(master.member().address()));
}

bool MasterLinkTable::WasRunningDuring(const std::string& master,
                                       const ProbePeriod& failing) const {
  return std::ranges::any_of(by_master_, [&](const auto& witness) {
    const auto found = witness.second.responding.find(master);
    return found != witness.second.responding.end() &&
           std::min(found->second.ended, failing.ended) -
                   std::max(found->second.began, failing.began) >=
               kBrokenAfter;
  });
}

void MasterLinkTable::Evaluate(Duration now) {
  running_.clear();
  // Both masters of a link report it, and every follower reports a client's.
  std::set<Link> between_masters, from_clients;
  for (const auto& [master, observed] : by_master_) {
    for (const auto& [other, responding] : observed.responding)
      if (now - responding.ended <= kRunningFor) running_.insert(other);
    for (const auto& [other, failing] : observed.failing)
      if (WasRunningDuring(other, failing) && WasRunningDuring(master, failing))
        between_masters.emplace(std::min(master, other), std::max(master, other));
    for (const auto& [link, failing] : observed.client_failures)
      if (WasRunningDuring(link.second, failing) && from_clients.size() < kMaxClientLinks)
        from_clients.insert(link);
  }
  broken_.clear();
  for (const std::set<Link>* links : {&between_masters, &from_clients})
    for (const auto& [from, to] : *links) {
      v1::BrokenLink& link = broken_.emplace_back();
      link.set_from(from);
      link.set_to(to);
      link.set_from_master(links == &between_masters);
    }
}

}  // namespace appendfs
