#include "csi/base/volume_parameters.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs::csi {
namespace {

constexpr std::pair<const char*, v1::Rights> kRightsNames[] = {
    {"read", v1::RIGHTS_READ}, {"append", v1::RIGHTS_APPEND}, {"write", v1::RIGHTS_WRITE}};

absl::Status ReadSeconds(const std::string& text, uint64_t& seconds) {
  // The commands take a bare number as seconds. A StorageClass has no confirmation step, so "30"
  // meant as days would delete logs.
  if (double number = 0; absl::SimpleAtod(text, &number))
    return absl::InvalidArgumentError("add a unit, as in 30d or 12h");
  APPENDFS_ASSIGN_OR_RETURN(const auto duration, ParseDuration(text));
  seconds = std::chrono::duration_cast<std::chrono::seconds>(duration).count();
  return seconds > 0 ? absl::OkStatus() : absl::InvalidArgumentError("use at least 1s, or omit it");
}

absl::Status ReadQuantity(const std::string& text, uint64_t& bytes) {
  // Kubernetes writes GiB as Gi.
  bytes = ParseBytes(text.ends_with('i') ? text + "B" : text).value_or(0);
  return bytes >= 1 << 20 ? absl::OkStatus()
                          : absl::InvalidArgumentError("use a size of at least 1Mi");
}

absl::Status ReadPatterns(const std::string& text, std::vector<std::string>& patterns) {
  patterns = absl::StrSplit(text, absl::ByAnyChar(", "), absl::SkipEmpty());
  // The volume's record separates its parameters with the last two.
  if (!patterns.empty() && text.find_first_of("/;=") == text.npos) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "use patterns for file names without '/', ';' and '=', as in *.log,*.out");
}

absl::Status ReadExpireAbove(const std::string& text, VolumeParameters& into) {
  if (text.ends_with('%')) {
    uint64_t& percent = into.expire_above_percent;
    if (absl::SimpleAtoi(text.substr(0, text.size() - 1), &percent) && percent > 0 && percent < 100)
      return absl::OkStatus();
  } else {
    if (ReadQuantity(text, into.expire_above_bytes).ok()) return absl::OkStatus();
  }
  return absl::InvalidArgumentError("use 1% to 99% of the volume, or a size of at least 1Mi");
}

absl::Status ReadOwner(const std::string& text, std::optional<v1::Export::Owner>& owner) {
  if (text == "none") return absl::OkStatus();
  const std::vector<std::string> ids = absl::StrSplit(text, ':');
  uint32_t uid = 0, gid = 0;
  if (ids.size() != 2 || !absl::SimpleAtoi(ids[0], &uid) || !absl::SimpleAtoi(ids[1], &gid))
    return absl::InvalidArgumentError("use a numeric UID:GID, as in 1000:1000, or none");
  owner.emplace().set_uid(uid);
  owner->set_gid(gid);
  return absl::OkStatus();
}

absl::Status ReadRights(const std::string& text, v1::Rights& rights) {
  for (const auto& [name, value] : kRightsNames) {
    if (text != name) continue;
    rights = value;
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError("use read, append or write");
}

absl::Status ReadParameter(const std::string& name, const std::string& text,
                           VolumeParameters& into) {
  if (name == "rights") return ReadRights(text, into.rights);
  if (name == "owner") return ReadOwner(text, into.owner);
  if (name == "rotateEvery") return ReadSeconds(text, into.rotate_every_seconds);
  if (name == "rotateAbove") return ReadQuantity(text, into.rotate_above_bytes);
  if (name == "rotateMatch") return ReadPatterns(text, into.rotate_match);
  if (name == "expireAfter") return ReadSeconds(text, into.expire_after_seconds);
  if (name == "expireAbove") return ReadExpireAbove(text, into);
  if (name == "retainFor") return ReadSeconds(text, into.retain_seconds);
  if (name == "sealAfter") return ReadSeconds(text, into.seal_after_seconds);
  if (name == "coldAfter") return ReadSeconds(text, into.cold_after_seconds);
  if (name == "archive") {
    if (text != "true" && text != "false") return absl::InvalidArgumentError("use true or false");
    into.archive = text == "true";
    return absl::OkStatus();
  }
  if (name == "maxFiles") {
    APPENDFS_ASSIGN_OR_RETURN(into.max_files, ParseCount(text));
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(
      "unknown name: use rights, owner, maxFiles, rotateEvery, rotateAbove, rotateMatch, "
      "expireAfter, expireAbove, retainFor, sealAfter, "
      "archive or coldAfter");
}

}  // namespace

uint64_t VolumeParameters::ExpireAboveBytes(uint64_t capacity_bytes) const {
  if (expire_above_percent == 0) return expire_above_bytes;
  return std::max<uint64_t>(capacity_bytes / 100 * expire_above_percent, 1);
}

absl::StatusOr<VolumeParameters> ParseParameters(const ParameterMap& parameters) {
  VolumeParameters parsed;
  for (const auto& [name, text] : parameters)
    if (const absl::Status status = ReadParameter(name, text, parsed); !status.ok())
      return absl::InvalidArgumentError(
          StrCat("parameter ", name, "='", text, "': ", status.message()));
  if (parsed.cold_after_seconds != 0 && !parsed.archive.value_or(false))
    return absl::InvalidArgumentError("parameter coldAfter needs the archive: add archive=true");
  if (!parsed.rotate_match.empty() && parsed.rotate_every_seconds == 0 &&
      parsed.rotate_above_bytes == 0)
    return absl::InvalidArgumentError("parameter rotateMatch needs rotateEvery or rotateAbove");
  return parsed;
}

absl::StatusOr<v1::Export> ApplyAttributes(v1::Export access, const ParameterMap& attributes) {
  for (const auto& [name, value] : attributes)
    if (name != "rights" && name != "owner")
      return absl::InvalidArgumentError(
          StrCat("volume attribute '", name, "' is not supported: use rights or owner"));
  APPENDFS_ASSIGN_OR_RETURN(const VolumeParameters parsed, ParseParameters(attributes));
  if (attributes.contains("rights")) access.set_rights(parsed.rights);
  if (attributes.contains("owner")) access.clear_owner();
  if (parsed.owner) *access.mutable_owner() = *parsed.owner;
  return access;
}

std::string RightsText(const v1::Export& access) {
  for (const auto& [name, value] : kRightsNames)
    if (value == access.rights()) return name;
  return "unknown";
}

std::string OwnerText(const v1::Export& access) {
  return access.has_owner() ? StrCat(access.owner().uid(), ":", access.owner().gid()) : "none";
}

}  // namespace appendfs::csi
