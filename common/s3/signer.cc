#include "common/s3/signer.h"

#include <openssl/evp.h>

#include <array>
#include <utility>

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

// The steps that signed headers and presigned URLs have in common.
class RequestSigner {
 public:
  RequestSigner(const BucketConfig& config, S3Request unsigned_request, uint64_t now_ns)
      : request(std::move(unsigned_request)),
        time(absl::FormatTime("%Y%m%dT%H%M%SZ", absl::FromUnixNanos(static_cast<int64_t>(now_ns)),
                              absl::UTCTimeZone())),
        config_(config) {
    request.headers["host"] =
        config.bucket_in_host ? StrCat(config.bucket, ".", config.host) : config.host;
  }

  std::string Credential() const { return StrCat(config_.access_key, "/", Scope()); }
  std::string HeaderNames() const {
    std::string names;
    for (const auto& [name, value] : request.headers)
      names += StrCat(names.empty() ? "" : ";", name);
    return names;
  }
  std::string Url() const {
    return StrCat(config_.uses_tls ? "https://" : "http://", request.headers.at("host"), Path(),
                  request.query.empty() ? "" : "?", Query());
  }
  std::string Signature(std::string_view body_hash) const {
    std::string canonical = StrCat(request.method, "\n", Path(), "\n", Query(), "\n");
    for (const auto& [name, value] : request.headers) canonical += StrCat(name, ":", value, "\n");
    canonical += StrCat("\n", HeaderNames(), "\n", body_hash);
    std::string key = HmacSha256(StrCat("AWS4", config_.secret_key), time.substr(0, 8));
    key = HmacSha256(HmacSha256(HmacSha256(key, config_.region), "s3"), "aws4_request");
    return absl::BytesToHexString(
        HmacSha256(key, StrCat("AWS4-HMAC-SHA256\n", time, "\n", Scope(), "\n",
                               absl::BytesToHexString(Sha256(canonical)))));
  }

  S3Request request;
  const std::string time;

 private:
  std::string Scope() const {
    return StrCat(time.substr(0, 8), "/", config_.region, "/s3/aws4_request");
  }
  std::string Path() const {
    std::string path = config_.bucket_in_host ? "" : StrCat("/", config_.bucket);
    if (path.empty() || !request.key.empty()) path += StrCat("/", UriEncode(request.key, "-_.~/"));
    return path;
  }
  std::string Query() const {
    std::string query;
    for (const auto& [name, value] : request.query)
      query += StrCat(query.empty() ? "" : "&", UriEncode(name), "=", UriEncode(value));
    return query;
  }

  const BucketConfig& config_;
};

}  // namespace

HttpTransport::Request SignS3Request(const BucketConfig& config, const S3Request& request,
                                     uint64_t now_ns) {
  RequestSigner signer(config, request, now_ns);
  const std::string body_hash = absl::BytesToHexString(Sha256(request.body));
  signer.request.headers["x-amz-content-sha256"] = body_hash;
  signer.request.headers["x-amz-date"] = signer.time;
  if (!config.session_token.empty())
    signer.request.headers["x-amz-security-token"] = config.session_token;
  HttpTransport::Request http{.method = request.method,
                              .url = signer.Url(),
                              .headers = signer.request.headers,
                              .body = request.body,
                              .proxy = config.proxy};
  http.headers["authorization"] =
      StrCat("AWS4-HMAC-SHA256 Credential=", signer.Credential(),
             ",SignedHeaders=", signer.HeaderNames(), ",Signature=", signer.Signature(body_hash));
  return http;
}

std::string PresignS3Url(const BucketConfig& config, const S3Request& request, uint64_t now_ns,
                         std::chrono::seconds lifetime) {
  RequestSigner signer(config, request, now_ns);
  signer.request.query.insert({{"X-Amz-Algorithm", "AWS4-HMAC-SHA256"},
                               {"X-Amz-Credential", signer.Credential()},
                               {"X-Amz-Date", signer.time},
                               {"X-Amz-Expires", StrCat(lifetime.count())},
                               {"X-Amz-SignedHeaders", signer.HeaderNames()}});
  if (!config.session_token.empty())
    signer.request.query["X-Amz-Security-Token"] = config.session_token;
  return StrCat(signer.Url(), "&X-Amz-Signature=", signer.Signature("UNSIGNED-PAYLOAD"));
}

std::string PresignUpload(const BucketConfig& config, const std::string& key,
                          const std::string& content_md5, uint64_t now_ns) {
  S3Request request{
      .method = "PUT", .key = config.prefix + key, .headers = config.DataUploadHeaders()};
  request.headers["content-md5"] = content_md5;
  return PresignS3Url(config, request, now_ns, kPresignedUrlLifetime);
}

std::string PresignDownload(const BucketConfig& config, const std::string& key,
                            const std::string& version, uint64_t now_ns) {
  S3Request request{.method = "GET", .key = config.prefix + key};
  if (!version.empty()) request.query["versionId"] = version;
  return PresignS3Url(config, request, now_ns, kPresignedUrlLifetime);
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
