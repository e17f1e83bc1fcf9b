#include "common/s3/bucket_config.h"

#include <algorithm>
#include <map>
#include <memory>

#include "absl/strings/ascii.h"
#include "common/str_cat.h"
#include "common/util/text_lines.h"

namespace appendfs {
namespace {

using ConfigValues = std::map<std::string, std::string>;

constexpr std::string_view kConfigNames[] = {"endpoint", "bucket",     "prefix",
                                             "region",   "access-key", "secret-key",
                                             "ca-file",  "addressing", "object-lock"};

std::string Trimmed(std::string text) {
  absl::StripAsciiWhitespace(&text);
  return text;
}

bool IsAlphanumericOr(std::string_view text, std::string_view others) {
  return std::ranges::all_of(text, [others](char one) {
    return absl::ascii_isalnum(static_cast<unsigned char>(one)) || others.find(one) != others.npos;
  });
}

absl::StatusOr<ConfigValues> ParseValues(std::string_view text, const std::string& path) {
  ConfigValues values;
  int number = 0;
  for (const std::string& raw : TextLines(text)) {
    ++number;
    const std::string line = Trimmed(raw);
    if (line.empty() || line.starts_with('#')) continue;
    const size_t equals = line.find('=');
    const std::string name = Trimmed(line.substr(0, equals));
    if (equals == line.npos || std::ranges::count(kConfigNames, name) == 0)
      return MakeError(v1::INVALID,
                       StrCat(path, ":", number,
                              ": expected NAME = VALUE, with one of the names endpoint, bucket, "
                              "prefix, region, access-key, secret-key, ca-file, addressing and "
                              "object-lock"));
    std::string value = Trimmed(line.substr(equals + 1));
    if (value.size() >= 2 && value.starts_with('"') && value.ends_with('"'))
      value = value.substr(1, value.size() - 2);
    if (!values.emplace(name, value).second)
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

}  // namespace

absl::StatusOr<BucketConfig> ParseBucketConfig(std::string_view text, const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(ConfigValues values, ParseValues(text, path));
  const auto invalid = [&path](std::string_view problem) {
    return MakeError(v1::INVALID, StrCat(path, ": ", problem));
  };
  for (const char* name : {"endpoint", "bucket", "access-key", "secret-key"})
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
  config.access_key = values["access-key"];
  if (!IsAlphanumericOr(config.access_key, "-_.:@+="))
    return invalid("the access key has a character that keys do not have; is it the secret key?");
  config.secret_key = values["secret-key"];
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
  APPENDFS_ASSIGN_OR_RETURN(const std::string text, ReadWholeFile(files, path));
  return ParseBucketConfig(text, path);
}

}  // namespace appendfs
