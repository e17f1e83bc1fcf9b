#include "master/jobs/policy_feed.h"

#include "master/state/directory_policy.h"

namespace appendfs {

void PolicyFeed::Add(uint64_t quota, const std::string& record) {
  absl::MutexLock lock(&mutex_);
  changed_[quota] = record;
}

absl::Status PolicyFeed::Poll(const KeyValueReader& tables,
                              absl::FunctionRef<void(uint64_t, const v1::QuotaRecord&)> visit) {
  if (!has_read_all_) APPENDFS_RETURN_IF_ERROR(ForEachPolicy(tables, visit));
  has_read_all_ = true;
  std::map<uint64_t, std::string> changed;
  {
    absl::MutexLock lock(&mutex_);
    changed.swap(changed_);
  }
  for (const auto& [quota, record] : changed) {
    v1::QuotaRecord policy;
    if (!policy.ParseFromString(record) || policy.removed()) policy.Clear();
    visit(quota, policy);
  }
  return absl::OkStatus();
}

PolicyFeeds::PolicyFeeds(NamespaceStateMachine& machine) {
  machine.ObservePolicies([this](uint64_t quota, const std::string& record) {
    for (PolicyFeed* feed : {&trash, &retention, &rotation, &size_limit_rotation, &expiry})
      feed->Add(quota, record);
  });
}

}  // namespace appendfs
