#include "common/s3/bucket_config.h"

#include <algorithm>
#include <map>
#include <memory>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/config/config_syntax.h"
#include "common/os/small_input.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

using ConfigValues = std::map<std::string, std::string>;

const std::vector<std::string> kConfigNames = {
    "endpoint",   "bucket",        "prefix",        "region",
    "access-key", "secret-key",    "session-token", "credential-process",
    "proxy",      "ca-file",       "addressing",    "encryption",
    "kms-key",    "storage-class", "object-lock"};

bool IsAlphanumericOr(std::string_view text, std::string_view others) {
  return std::ranges::all_of(text, [others](char one) {
    return absl::ascii_isalnum(static_cast<unsigned char>(one)) || others.find(one) != others.npos;
  });
}

absl::StatusOr<ConfigValues> ParseValues(std::string_view text, const std::string& path) {
  ConfigValues values;
  int number = 0;
  for (const auto raw : absl::StrSplit(ToAbsl(text), '\n')) {
    ++number;
    const std::string_view line = ConfigLineText(FromAbsl(raw));
    if (line.empty()) continue;
    const size_t equals = line.find('=');
    const std::string name(StripSpace(line.substr(0, equals)));
    if (equals == line.npos || std::ranges::count(kConfigNames, name) == 0)
      return MakeError(v1::INVALID,
                       StrCat(path, ":", number, ": expected NAME = VALUE, with one of the names ",
                              absl::StrJoin(kConfigNames, ", ")));
    const std::string whole(StripSpace(line.substr(equals + 1)));
    if (HasTypography(whole))
      return MakeError(v1::INVALID,
                       StrCat(path, ":", number, ": ", name,
                              " has a typographic quote or no-break space: remove it"));
    std::string_view rest = whole;
    const std::string value = TakeConfigValue(rest, "");
    // A command may begin with a quoted word.
    if (!values.emplace(name, rest.empty() ? value : whole).second)
      return MakeError(v1::INVALID, StrCat(path, ":", number, ": ", name, " is set twice"));
  }
  return values;
}

bool ParseEndpoint(std::string_view url, BucketConfig& config) {
  config.uses_tls = url.starts_with("https://");
  if (!config.uses_tls && !url.starts_with("http://")) return false;
  url.remove_prefix(url.find("//") + 2);
  if (url.ends_with('/')) url.remove_suffix(1);
  if (url.ends_with(config.uses_tls ? ":443" : ":80")) url = url.substr(0, url.rfind(':'));
  config.host = url;
  return !url.empty() && IsAlphanumericOr(url, "-_.:[]");
}

// The next two functions return what is wrong, or nothing.

std::string_view ParseKeys(ConfigValues& values, BucketConfig& config) {
  config.access_key = values["access-key"];
  config.secret_key = values["secret-key"];
  config.session_token = values["session-token"];
  config.credential_process = values["credential-process"];
  if (!config.credential_process.empty())
    return config.access_key.empty() && config.secret_key.empty() && config.session_token.empty()
               ? ""
               : "give either credential-process, or access-key and secret-key";
  if (config.access_key.empty()) return "add a line 'access-key = ...'";
  if (config.secret_key.empty()) return "add a line 'secret-key = ...'";
  if (!IsAlphanumericOr(config.access_key, "-_.:@+="))
    return "the access key has a character that keys do not have; is it the secret key?";
  return IsAlphanumericOr(config.session_token, "-_.:+=/")
             ? ""
             : "the session token has a character that tokens do not have";
}

std::string_view ParseUploadOptions(ConfigValues& values, BucketConfig& config) {
  config.encryption = values["encryption"];
  config.kms_key = values["kms-key"];
  config.storage_class = values["storage-class"];
  const bool uses_kms = config.encryption == "aws:kms" || config.encryption == "aws:kms:dsse";
  if (!config.encryption.empty() && config.encryption != "AES256" && !uses_kms)
    return "encryption must be 'AES256', 'aws:kms' or 'aws:kms:dsse'";
  if (!config.kms_key.empty() && (!uses_kms || !IsAlphanumericOr(config.kms_key, "-_.:/")))
    return "kms-key must be the ID, alias or ARN of a key, and needs 'encryption = aws:kms'";
  if (!IsAlphanumericOr(config.storage_class, "-_"))
    return "storage-class must be a name such as STANDARD_IA";
  const std::string storage_class = absl::AsciiStrToUpper(config.storage_class);
  if (storage_class == "GLACIER" || storage_class == "DEEP_ARCHIVE")
    return "objects of this storage-class cannot be read at once: use GLACIER_IR or STANDARD_IA";
  return "";
}

}  // namespace

std::map<std::string, std::string> BucketConfig::UploadHeaders() const {
  std::map<std::string, std::string> headers;
  if (!encryption.empty()) headers["x-amz-server-side-encryption"] = encryption;
  if (!kms_key.empty()) headers["x-amz-server-side-encryption-aws-kms-key-id"] = kms_key;
  return headers;
}

std::map<std::string, std::string> BucketConfig::DataUploadHeaders() const {
  std::map<std::string, std::string> headers = UploadHeaders();
  if (!storage_class.empty()) headers["x-amz-storage-class"] = storage_class;
  return headers;
}

absl::StatusOr<BucketConfig> ParseBucketConfig(std::string_view text, const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(ConfigValues values, ParseValues(text, path));
  const auto invalid = [&path](std::string_view problem) {
    return MakeError(v1::INVALID, StrCat(path, ": ", problem));
  };
  for (const char* name : {"endpoint", "bucket"})
    if (values[name].empty()) return invalid(StrCat("add a line '", name, " = ...'"));
  BucketConfig config;
  if (!ParseEndpoint(values["endpoint"], config))
    return invalid(
        "the endpoint must be https://HOST[:PORT] or http://HOST[:PORT], without a path");
  config.bucket = values["bucket"];
  if (!IsAlphanumericOr(config.bucket, "-_.") || config.bucket.starts_with('.'))
    return invalid("the bucket must be a name such as my-logs; a directory in it goes into prefix");
  config.prefix = values["prefix"];
  config.prefix.erase(0, config.prefix.find_first_not_of('/'));
  if (!config.prefix.empty() && !config.prefix.ends_with('/')) config.prefix += '/';
  // Servers differ in how they treat other characters, empty components and dot segments.
  if (!IsAlphanumericOr(config.prefix, "-_./") || config.prefix.find("//") != std::string::npos ||
      config.prefix.find("./") != std::string::npos)
    return invalid("the prefix must be a path of letters, digits, '-', '_' and inner dots");
  if (!values["region"].empty()) config.region = values["region"];
  if (!IsAlphanumericOr(config.region, "-_.")) return invalid("the region is not a region's name");
  for (const std::string_view problem :
       {ParseKeys(values, config), ParseUploadOptions(values, config)})
    if (!problem.empty()) return invalid(problem);
  config.proxy = values["proxy"];
  if (!config.proxy.empty() &&
      (!config.proxy.starts_with("http://") || !IsAlphanumericOr(config.proxy, "-_.:[]/@%~")))
    return invalid(
        "the proxy must be http://[USER:PASSWORD@]HOST:PORT, with %XX for other characters");
  config.ca_file = values["ca-file"];
  const std::string& addressing = values["addressing"];
  config.bucket_in_host = addressing == "virtual";
  if (!addressing.empty() && addressing != "path" && !config.bucket_in_host)
    return invalid("addressing must be 'path' or 'virtual'");
  const std::string& object_lock = values["object-lock"];
  config.object_lock = object_lock == "compliance";
  if (!object_lock.empty() && object_lock != "off" && !config.object_lock)
    return invalid("object-lock must be 'compliance' or 'off'");
  return config;
}

absl::StatusOr<BucketConfig> LoadBucketConfig(FileSystem& files, const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<LocalFile> file,
                            files.Open(path, FileSystem::OpenMode::kRead));
  APPENDFS_ASSIGN_OR_RETURN(const bool is_public, file->IsOpenToOthers());
  if (is_public)
    return MakeError(v1::ACCESS_DENIED,
                     StrCat(path, " has the bucket's keys, and other users can access it: run ",
                            "'chmod o= ", path, "'"));
  APPENDFS_ASSIGN_OR_RETURN(const std::string text, ReadInputFile(files, path));
  return ParseBucketConfig(text, path);
}

}  // namespace appendfs
