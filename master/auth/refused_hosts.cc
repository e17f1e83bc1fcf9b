#include "master/auth/refused_hosts.h"

#include <utility>

#include "absl/strings/str_join.h"
#include "common/util/plural.h"
#include "master/state/identity_table.h"

namespace appendfs {

void RefusedHosts::Tick() {
  for (const Subject& subject : context_.credentials.TakeRefusedMounts()) {
    const auto records = ReadIdentities(*log_.Snapshot(), {subject.number});
    // The record of an identity that ended long ago is deleted, and its directory is then unknown.
    v1::Export terms;
    if (records.ok() && !records->empty()) terms = records->begin()->second.export_();
    if (terms.rights() == v1::RIGHTS_READ || !log_.index().CheckNameIsFree(subject.name).ok())
      continue;
    const Host host{subject.name, terms.directory() != 0 ? InodeId(terms.directory()) : kRootInode};
    if (absl::MutexLock lock(&mutex_); !hosts_.emplace(subject.number, host).second) continue;
    context_.events.Emit({"host-locked-out", ClusterEvent::Level::kWarning,
                          StrCat(subject.name,
                                 " is refused, because its identity has ended: its lines stay in "
                                 "its spool until it joins again")});
  }
  absl::MutexLock lock(&mutex_);
  std::erase_if(hosts_, [this](const auto& host) {
    return !log_.index().CheckNameIsFree(host.second.name).ok();
  });
}

std::vector<RefusedHosts::Host> RefusedHosts::List() const {
  std::vector<Host> hosts;
  absl::MutexLock lock(&mutex_);
  for (const auto& [number, host] : hosts_)
    if (!host.is_dismissed) hosts.push_back(host);
  return hosts;
}

std::vector<std::string> RefusedHosts::Warnings() const {
  constexpr size_t kMaxNamedHosts = 10;
  const std::vector<Host> hosts = List();
  if (hosts.empty()) return {};
  std::vector<std::string> names;
  for (size_t i = 0; i < hosts.size() && i <= kMaxNamedHosts; ++i)
    names.push_back(i < kMaxNamedHosts ? hosts[i].name : "...");
  return {StrCat("the cluster refuses ", Counted(hosts.size(), "host"),
                 " with a retired or revoked identity, and lines may be missing from ",
                 absl::StrJoin(names, ", "),
                 ": run 'appendfs join' there or, if the lines are not needed, 'appendfs admin "
                 "sessions dismiss --all'")};
}

void RefusedHosts::Dismiss() {
  absl::MutexLock lock(&mutex_);
  for (auto& [number, host] : hosts_) host.is_dismissed = true;
}

}  // namespace appendfs
