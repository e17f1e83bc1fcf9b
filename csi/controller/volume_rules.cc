#include "csi/controller/volume_rules.h"

#include "common/str_cat.h"

namespace appendfs::csi {
namespace {

absl::Status ApplyExpiry(const cli::MasterAdminClient& admin, const std::string& path,
                         uint64_t after_seconds, uint64_t above_bytes) {
  if (after_seconds == 0 && above_bytes == 0) return absl::OkStatus();
  v1::SetExpiryRequest request;
  request.set_path(path);
  request.set_after_seconds(after_seconds);
  request.set_above_bytes(above_bytes);
  APPENDFS_ASSIGN_OR_RETURN(const v1::SetExpiryResponse response, admin.Call(request));
  if (response.applied()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      StrCat(path, " already has files that would expire: move them out of the new volume"));
}

absl::Status RaiseExpiryLimit(const cli::MasterAdminClient& admin, const std::string& path,
                              uint64_t old_bytes, uint64_t new_bytes) {
  if (new_bytes <= old_bytes) return absl::OkStatus();
  v1::ListExpiryRequest list;
  list.set_path(path);
  APPENDFS_ASSIGN_OR_RETURN(const v1::ListExpiryResponse rules, admin.Call(list));
  for (const v1::ExpiryInfo& rule : rules.directories()) {
    // Keep a limit that an operator has changed.
    if (rule.path() != path || rule.above_bytes() != old_bytes) continue;
    // Setting a rule would resume it, which is the operator's decision after a restore.
    if (rule.state() == v1::ExpiryInfo::PAUSED)
      return absl::FailedPreconditionError(StrCat(path, ": ", rule.problem()));
    v1::SetExpiryRequest request;
    request.set_path(path);
    request.set_above_bytes(new_bytes);
    request.set_confirmed(true);  // a higher limit removes only files that were already due
    return admin.Call(request).status();
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<uint64_t> GetCapacity(const cli::MasterAdminClient& admin, const std::string& path) {
  v1::ListQuotasRequest request;
  request.set_path(path);
  APPENDFS_ASSIGN_OR_RETURN(const v1::ListQuotasResponse response, admin.Call(request));
  for (const v1::QuotaInfo& quota : response.quotas())
    if (quota.path() == path) return quota.max_bytes();
  return 0;
}

absl::Status ApplyRules(const cli::MasterAdminClient& admin, const std::string& path,
                        const VolumeParameters& parameters, uint64_t capacity_bytes) {
  APPENDFS_RETURN_IF_ERROR(ApplyExpiry(admin, path, parameters.expire_after_seconds,
                                       parameters.ExpireAboveBytes(capacity_bytes)));
  if (parameters.archive.has_value()) {
    v1::SetArchiveRuleRequest archive;
    archive.set_exempt(!*parameters.archive);
    archive.set_path(path);
    archive.set_cold_after_seconds(parameters.cold_after_seconds);
    APPENDFS_RETURN_IF_ERROR(admin.Call(archive).status());
  }
  // The controller cannot undo retention, so it follows the rules that the cluster may refuse.
  if (parameters.retain_seconds != 0 || parameters.seal_after_seconds != 0) {
    v1::SetRetentionRequest retention;
    retention.set_path(path);
    retention.set_keep_seconds(parameters.retain_seconds);
    retention.set_seal_after_seconds(parameters.seal_after_seconds);
    APPENDFS_RETURN_IF_ERROR(admin.Call(retention).status());
  }
  v1::SetQuotaRequest quota;
  quota.set_path(path);
  quota.set_max_bytes(capacity_bytes);
  quota.set_max_files(parameters.max_files);
  return admin.Call(quota).status();
}

absl::Status RaiseCapacity(const cli::MasterAdminClient& admin, const std::string& path,
                           const VolumeParameters& parameters, uint64_t old_bytes,
                           uint64_t new_bytes) {
  APPENDFS_RETURN_IF_ERROR(RaiseExpiryLimit(admin, path, parameters.ExpireAboveBytes(old_bytes),
                                            parameters.ExpireAboveBytes(new_bytes)));
  v1::SetQuotaRequest quota;
  quota.set_path(path);
  quota.set_max_bytes(new_bytes);
  return admin.Call(quota).status();
}

}  // namespace appendfs::csi
