#include "common/s3/signer.h"

#include <openssl/evp.h>

#include <array>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_format.h"
#include "absl/time/time.h"
#include "common/security/secrets.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

std::string UriEncode(std::string_view text, std::string_view unreserved = "-_.~") {
  std::string encoded;
  for (const char one : text) {
    const auto byte = static_cast<unsigned char>(one);
    if (absl::ascii_isalnum(byte) || unreserved.find(one) != unreserved.npos)
      encoded += one;
    else
      absl::StrAppendFormat(&encoded, "%%%02X", byte);
  }
  return encoded;
}

}  // namespace

HttpTransport::Request SignS3Request(const BucketConfig& config, const S3Request& request,
                                     uint64_t now_ns) {
  const std::string host =
      config.bucket_in_host ? StrCat(config.bucket, ".", config.host) : config.host;
  std::string path = config.bucket_in_host ? "" : StrCat("/", config.bucket);
  if (path.empty() || !request.key.empty()) path += StrCat("/", UriEncode(request.key, "-_.~/"));
  std::string query;
  for (const auto& [name, value] : request.query)
    query += StrCat(query.empty() ? "" : "&", UriEncode(name), "=", UriEncode(value));
  const std::string time = absl::FormatTime(
      "%Y%m%dT%H%M%SZ", absl::FromUnixNanos(static_cast<int64_t>(now_ns)), absl::UTCTimeZone());
  const std::string body_hash = absl::BytesToHexString(Sha256(request.body));

  HttpTransport::Request http{.method = request.method,
                              .url = StrCat(config.uses_tls ? "https://" : "http://", host, path,
                                            query.empty() ? "" : "?", query),
                              .headers = request.headers,
                              .body = request.body};
  http.headers["host"] = host;
  http.headers["x-amz-content-sha256"] = body_hash;
  http.headers["x-amz-date"] = time;
  std::string header_lines, header_names;
  for (const auto& [name, value] : http.headers) {
    header_lines += StrCat(name, ":", value, "\n");
    header_names += StrCat(header_names.empty() ? "" : ";", name);
  }
  const std::string canonical = StrCat(request.method, "\n", path, "\n", query, "\n", header_lines,
                                       "\n", header_names, "\n", body_hash);
  const std::string day = time.substr(0, 8);
  const std::string scope = StrCat(day, "/", config.region, "/s3/aws4_request");
  std::string key = HmacSha256(StrCat("AWS4", config.secret_key), day);
  key = HmacSha256(HmacSha256(HmacSha256(key, config.region), "s3"), "aws4_request");
  const std::string signature =
      HmacSha256(key, StrCat("AWS4-HMAC-SHA256\n", time, "\n", scope, "\n",
                             absl::BytesToHexString(Sha256(canonical))));
  http.headers["authorization"] =
      StrCat("AWS4-HMAC-SHA256 Credential=", config.access_key, "/", scope,
             ",SignedHeaders=", header_names, ",Signature=", absl::BytesToHexString(signature));
  return http;
}

std::string ContentMd5(std::string_view body) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  size_t size = 0;
  // MD5 only detects damage here, so it may come from outside a FIPS provider. If it is not
  // available at all, the server refuses the empty value.
  EVP_Q_digest(nullptr, "MD5", "-fips", body.data(), body.size(), digest.data(), &size);
  return absl::Base64Escape({reinterpret_cast<const char*>(digest.data()), size});
}

}  // namespace appendfs
