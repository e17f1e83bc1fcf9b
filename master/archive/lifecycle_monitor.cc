#include "master/archive/lifecycle_monitor.h"

#include <algorithm>
#include <optional>

#include "common/s3/s3_bucket.h"
#include "common/str_cat.h"
#include "master/archive/archive_keys.h"

namespace appendfs {
namespace {

constexpr int kLifecycleSampleKeys = 100;

std::string NameLifecycleRule(const LifecycleRule& rule) {
  return rule.id.empty() ? "a lifecycle rule of the bucket"
                         : StrCat("the bucket's lifecycle rule '", rule.id, "'");
}

// Returns how the rule makes `objects` unreadable, with the remedy, or "" if it does not.
std::string DescribeHarmfulRule(const LifecycleRule& rule, std::string_view objects) {
  constexpr std::string_view kRemedy = ": remove that rule, or limit it to another prefix";
  if (!rule.expiration.empty())
    return StrCat(NameLifecycleRule(rule), " deletes ", objects, " ", rule.expiration, kRemedy);
  for (const auto& [storage_class, when] : rule.transitions)
    if (IsOfflineStorageClass(storage_class))
      return StrCat(NameLifecycleRule(rule), " moves ", objects, " to the offline storage class ",
                    storage_class, when.empty() ? "" : " ", when, kRemedy);
  return "";
}

// `directory` is the cluster's, with the bucket's prefix and without a final slash.
LifecycleReport JudgeLifecycleRules(const Lifecycle& lifecycle, const std::string& directory) {
  LifecycleReport report{.access = lifecycle.access, .is_bare_404 = lifecycle.is_bare_404};
  if (lifecycle.access == Lifecycle::Access::kDenied)
    report.warnings.emplace_back(
        "the key may not read the bucket's lifecycle rules, so a rule that makes cold data "
        "unreadable can go unnoticed: allow s3:GetLifecycleConfiguration");
  if (lifecycle.access == Lifecycle::Access::kUnsupported)
    report.warnings.emplace_back(
        "the server does not report lifecycle rules through the S3 API: check with its own tools "
        "that no rule deletes objects or moves them to an offline storage class");
  for (const LifecycleRule& rule : lifecycle.rules) {
    if (rule.CoversAnyOf(DataDirectory(directory))) {
      if (report.problem.empty()) {
        report.problem = DescribeHarmfulRule(rule, "the archive's objects");
        report.is_transition = !report.problem.empty() && rule.expiration.empty();
      }
      for (const auto& [storage_class, when] : rule.transitions)
        if (!IsOnlineStorageClass(storage_class) && !IsOfflineStorageClass(storage_class))
          report.warnings.push_back(
              StrCat(NameLifecycleRule(rule), " moves objects to the unknown storage class ",
                     storage_class, ": check that they can be read there without a restore"));
    } else if (rule.CoversAnyOf(CatalogueDirectory(directory))) {
      // This endangers no cold data, and the leader replaces a lost catalogue.
      if (std::string harm = DescribeHarmfulRule(rule, "catalogues"); !harm.empty())
        report.warnings.push_back(std::move(harm));
    }
  }
  return report;
}

// Adds a small and a large object, because a rule may filter by size.
absl::Status AddSampleKeys(S3Bucket& bucket, std::string_view cluster,
                           std::vector<std::string>& keys) {
  // Before the first upload of file data, the cluster's other objects show the general rules.
  for (const std::string& directory : {DataDirectory(cluster), StrCat(cluster, "/")}) {
    APPENDFS_ASSIGN_OR_RETURN(const std::vector<Bucket::Object> objects,
                              bucket.ListFirstPage(directory, kLifecycleSampleKeys));
    if (objects.empty()) continue;
    const auto [smallest, largest] =
        std::ranges::minmax_element(objects, {}, &Bucket::Object::bytes);
    keys.push_back(smallest->key);
    if (largest != smallest) keys.push_back(largest->key);
    break;
  }
  return absl::OkStatus();
}

// A bare 404 counts only if it is repeated after the same endpoint has served the bucket.
absl::StatusOr<Lifecycle> GetConfirmedLifecycle(S3Bucket& bucket, std::string_view cluster) {
  absl::StatusOr<Lifecycle> first = bucket.GetLifecycle();
  if (!first.ok() || !first->is_bare_404) return first;
  APPENDFS_RETURN_IF_ERROR(bucket.ListFirstPage(StrCat(cluster, "/"), 1).status());
  return bucket.GetLifecycle();
}

}  // namespace

absl::StatusOr<LifecycleReport> InspectLifecycle(S3Bucket& bucket, std::string_view cluster,
                                                 std::vector<std::string> keys) {
  APPENDFS_ASSIGN_OR_RETURN(const Lifecycle lifecycle, GetConfirmedLifecycle(bucket, cluster));
  LifecycleReport report = JudgeLifecycleRules(lifecycle, StrCat(bucket.config().prefix, cluster));
  if (!report.problem.empty()) return report;

  const size_t required = keys.size();
  APPENDFS_RETURN_IF_ERROR(AddSampleKeys(bucket, cluster, keys));
  std::vector<std::optional<LifecycleRule>> announced(keys.size());
  APPENDFS_RETURN_IF_ERROR(bucket.RunConcurrently(keys.size(), [&](Bucket& connection, size_t i) {
    const absl::StatusOr<Bucket::Version> found = connection.FindVersion(keys[i], "");
    const absl::Status& status = found.status();
    if (found.ok()) announced[i] = ParseExpirationHeader(found->expiration);
    // A VerifyJob reports unreadable objects. One in the sample must not stop tiering for good.
    const bool is_unreadable =
        HasReason(status, v1::NO_ENTRY) || HasReason(status, v1::NOT_PERMITTED) ||
        (i >= required && !IsTransient(status) && !HasReason(status, v1::INTERRUPTED));
    return is_unreadable ? absl::OkStatus() : status;
  }));
  const bool knows_rules = lifecycle.access == Lifecycle::Access::kRead && !lifecycle.rules.empty();
  for (size_t i = 0; i < keys.size() && report.problem.empty(); ++i) {
    // The rules have already shown that the expiration of this object spares the file data.
    if (!announced[i] || (knows_rules && !keys[i].starts_with(DataDirectory(cluster)))) continue;
    // Ceph also announces a rule that expires only old versions, and then does not apply it.
    if (std::ranges::any_of(lifecycle.rules, [&](const LifecycleRule& rule) {
          return rule.id == announced[i]->id && rule.expires_old_versions &&
                 rule.expiration.empty();
        }))
      continue;
    report.problem = DescribeHarmfulRule(*announced[i], "the archive's objects");
    report.expiring_key = keys[i];
  }
  return report;
}

absl::StatusOr<LifecycleReport> LifecycleMonitor::Inspect(S3Bucket& bucket,
                                                          std::vector<std::string> keys) {
  uint64_t number = 0;
  {
    absl::MutexLock lock(&mutex_);
    number = ++last_begun_;
    // The rule may not apply to the objects of the sample.
    if (!report_.expiring_key.empty()) keys.insert(keys.begin(), report_.expiring_key);
  }
  absl::StatusOr<LifecycleReport> report = InspectLifecycle(bucket, cluster_, std::move(keys));
  absl::MutexLock lock(&mutex_);
  if (!report.ok()) {
    const std::string error = StrCat("the bucket's lifecycle rules cannot be checked: ",
                                     FromAbsl(report.status().message()));
    if (number > last_reported_) report_.warnings = {error};
    return MakeError(ReasonOf(report.status()), error);
  }
  // A rule that can no longer be read has not been removed. Garage has no transitions, so a bare
  // 404 after one is not from Garage.
  const bool has_read =
      report->access == Lifecycle::Access::kRead && !(report->is_bare_404 && report_.is_transition);
  has_read_rules_ |= has_read;
  if (!has_read && report->problem.empty() && report_.expiring_key.empty()) {
    report->problem = report_.problem;
    report->is_transition = report_.is_transition;
  }
  const bool is_new_problem = !report->problem.empty() && report_.problem.empty();
  // The inspections that have begun meanwhile do not know this object, and may miss its rule.
  if (is_new_problem && !report->expiring_key.empty()) number = ++last_begun_;
  if (number < last_reported_) return report;
  if (is_new_problem)
    events_.Emit({"archive-lifecycle", ClusterEvent::Level::kWarning, report->problem});
  last_reported_ = number;
  report_ = *report;
  return report;
}

absl::StatusOr<bool> LifecycleMonitor::AllowsCold(S3Bucket& bucket, std::vector<std::string> keys,
                                                  bool has_cold_data) {
  APPENDFS_ASSIGN_OR_RETURN(const LifecycleReport report, Inspect(bucket, std::move(keys)));
  if (!report.problem.empty()) return false;
  if (report.access != Lifecycle::Access::kDenied) return true;
  // Keys that were made for 0.3.0 lack the permission. A cluster that already relies on the cold
  // tier would fill its disks without it, so it goes by the objects' headers alone.
  absl::MutexLock lock(&mutex_);
  if (has_cold_data && !has_read_rules_) return true;
  return MakeError(v1::NOT_PERMITTED,
                   "the key may not read the bucket's lifecycle rules, so the replicas are kept: "
                   "allow s3:GetLifecycleConfiguration");
}

LifecycleReport LifecycleMonitor::report() const {
  absl::MutexLock lock(&mutex_);
  return report_;
}

}  // namespace appendfs
