#include "csi/base/publish_context.h"

#include "common/str_cat.h"

namespace appendfs::csi {
namespace {

constexpr char kJoinTokenKey[] = "joinToken";
constexpr char kReadOnlyKey[] = "readOnly";

void EncodeExport(const std::string& prefix, const v1::Export& access, StringMap& entries) {
  entries[prefix + "Rights"] = RightsText(access);
  entries[prefix + "Owner"] = OwnerText(access);
}

absl::StatusOr<v1::Export> DecodeExport(const std::string& prefix, const StringMap& entries) {
  const auto rights = entries.find(prefix + "Rights"), owner = entries.find(prefix + "Owner");
  if (rights == entries.end() || owner == entries.end())
    return absl::InvalidArgumentError(
        StrCat("the publish context lacks ", prefix, "Rights or ", prefix, "Owner: attach again"));
  return ApplyAttributes({}, {{"rights", rights->second}, {"owner", owner->second}});
}

}  // namespace

StringMap EncodePublishContext(const std::string& token, const PublishContext::Access& access) {
  StringMap entries;
  if (!token.empty()) entries[kJoinTokenKey] = token;
  EncodeExport("granted", access.granted, entries);
  EncodeExport("default", access.defaults, entries);
  if (access.forces_read_only) entries[kReadOnlyKey] = "true";
  return entries;
}

absl::StatusOr<PublishContext> DecodePublishContext(const StringMap& entries) {
  PublishContext context;
  if (entries.contains(kJoinTokenKey)) {
    APPENDFS_ASSIGN_OR_RETURN(context.token, ParseJoinToken(entries.at(kJoinTokenKey)));
  }
  if (entries.contains("grantedRights")) {
    PublishContext::Access access;
    APPENDFS_ASSIGN_OR_RETURN(access.granted, DecodeExport("granted", entries));
    APPENDFS_ASSIGN_OR_RETURN(access.defaults, DecodeExport("default", entries));
    access.forces_read_only = entries.contains(kReadOnlyKey);
    context.access = std::move(access);
  }
  return context;
}

}  // namespace appendfs::csi
