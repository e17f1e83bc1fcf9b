#include "common/s3/responses.h"

#include <cstdlib>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/time/time.h"
#include "common/escape.h"
#include "common/s3/lifecycle.h"
#include "common/s3/xml_elements.h"
#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs {
namespace {

// Amazon S3 refuses a request whose time differs from its own by more than this.
constexpr int64_t kMaxSkewSeconds = int64_t{15} * 60;
constexpr size_t kMaxQuotedBytes = 200;

std::string UrlDecode(const std::string& text) {
  const auto is_hex = [&text](size_t at) {
    return at < text.size() && absl::ascii_isxdigit(static_cast<unsigned char>(text[at]));
  };
  std::string decoded;
  for (size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '%' && is_hex(at + 1) && is_hex(at + 2)) {
      decoded += static_cast<char>(std::stoi(text.substr(at + 1, 2), nullptr, 16));
      at += 2;
    } else {
      decoded += text[at] == '+' ? ' ' : text[at];
    }
  }
  return decoded;
}

struct KnownS3Error {
  std::string_view code;
  std::string_view phrase;  // part of the message, for servers with one code for several causes
  Reason reason;
  std::string_view text;
};
constexpr std::string_view kWrongAccessKey =
    "the server does not know the access key: check access-key";
constexpr std::string_view kWrongSecretKey = "the secret key is wrong: check secret-key";
constexpr std::string_view kWrongRegion =
    "the bucket is in another region: check region and endpoint";
constexpr std::string_view kBucketFull = "the bucket is full: free space in it, or raise its quota";
constexpr std::string_view kWrongToken =
    "the session token is wrong or has expired: renew session-token, or use credential-process";
constexpr std::string_view kExpiredUrl = "the signed URL has expired: check NTP on the leader";
constexpr std::string_view kServerFailed = "the server is overloaded or has failed";
constexpr std::string_view kLacksFeature = "the server lacks a feature";
constexpr std::string_view kKmsDenied =
    "the encryption key cannot be used: allow kms:GenerateDataKey and kms:Decrypt";
constexpr std::string_view kKmsKeyMissing = "the encryption key does not exist: check kms-key";
constexpr std::string_view kKmsKeyDisabled =
    "the encryption key is disabled or pending deletion: enable it in the KMS";
constexpr std::string_view kKmsFailed =
    "the server's KMS is overloaded or has failed: check its state and its request quota";
// The first match wins.
constexpr KnownS3Error kKnownS3Errors[] = {
    {"InvalidAccessKeyId", "", v1::ACCESS_DENIED, kWrongAccessKey},
    {"AccessDenied", "No such key", v1::ACCESS_DENIED, kWrongAccessKey},
    {"SignatureDoesNotMatch", "", v1::ACCESS_DENIED, kWrongSecretKey},
    {"Unauthorized", "", v1::ACCESS_DENIED,
     "the keys are not accepted: check access-key and secret-key"},
    {"ExpiredToken", "", v1::ACCESS_DENIED, kWrongToken},
    {"InvalidToken", "", v1::ACCESS_DENIED, kWrongToken},
    {"InvalidTokenId", "", v1::ACCESS_DENIED, kWrongToken},
    {"ExpiredRequest", "", v1::ACCESS_DENIED, kExpiredUrl},
    {"AccessDenied", "Request has expired", v1::ACCESS_DENIED, kExpiredUrl},
    {"AccessDenied", "kms:", v1::ACCESS_DENIED, kKmsDenied},
    {"AccessDenied", "KMS", v1::ACCESS_DENIED, kKmsDenied},
    {"KMS.AccessDeniedException", "", v1::ACCESS_DENIED, kKmsDenied},
    {"KMS.NotFoundException", "", v1::INVALID, kKmsKeyMissing},
    {"kms:KeyNotFound", "", v1::INVALID, kKmsKeyMissing},
    {"KMS.DisabledException", "", v1::INVALID, kKmsKeyDisabled},
    {"KMS.KMSInvalidStateException", "", v1::INVALID, kKmsKeyDisabled},
    {"KMS.ThrottlingException", "", v1::UNREACHABLE, kKmsFailed},
    {"KMS.KMSInternalException", "", v1::UNREACHABLE, kKmsFailed},
    {"KMS.KeyUnavailableException", "", v1::UNREACHABLE, kKmsFailed},
    {"KMS.DependencyTimeoutException", "", v1::UNREACHABLE, kKmsFailed},
    {"ThrottlingException", "KMS", v1::UNREACHABLE, kKmsFailed},
    {"ThrottlingException", "", v1::UNREACHABLE, kServerFailed},
    {"NotImplemented", "KMS", v1::NOT_SUPPORTED,
     "the server has no KMS: configure one, or remove encryption from the archive file"},
    {"InvalidStorageClass", "", v1::INVALID,
     "the server does not have the storage class: check storage-class"},
    {"ObjectLockedByBucketPolicy", "", v1::ACCESS_DENIED,
     "a lock rule of the bucket protects the object: remove that rule"},
    {"AccessDenied", "Invalid signature", v1::ACCESS_DENIED, kWrongSecretKey},
    {"QuotaExceeded", "", v1::NO_SPACE, kBucketFull},
    {"XMinioStorageFull", "", v1::NO_SPACE, kBucketFull},
    {"XMinioAdminBucketQuotaExceeded", "", v1::NO_SPACE, kBucketFull},
    {"AccessDenied", "quota is reached", v1::NO_SPACE, kBucketFull},
    {"AccessDenied", "", v1::ACCESS_DENIED,
     "access is denied: allow the key to list the bucket, and to put, get and delete objects"},
    {"NoSuchBucket", "", v1::INVALID, "the bucket does not exist: create it, or check its name"},
    {"NoSuchKey", "", v1::NO_ENTRY, "the object does not exist"},
    {"NoSuchVersion", "", v1::NO_ENTRY, "the object does not exist"},
    {"InvalidRange", "", v1::CHECKSUM_MISMATCH, "the object is shorter than it was written"},
    {"AuthorizationHeaderMalformed", "", v1::INVALID, kWrongRegion},
    {"PermanentRedirect", "", v1::INVALID, kWrongRegion},
    {"RequestTimeTooSkewed", "", v1::INVALID,
     "the clocks differ too much: check NTP on this machine"},
    {"BadDigest", "", v1::CHECKSUM_MISMATCH, "the upload does not match its checksum"},
    {"InvalidDigest", "", v1::CHECKSUM_MISMATCH, "the upload does not match its checksum"},
    {"InvalidObjectState", "", v1::NOT_PERMITTED,
     "the object is in an offline storage class: restore it, and remove the lifecycle rule"},
    {"RequestTimeout", "", v1::UNREACHABLE, "the upload was too slow: check the network"},
    {"ConditionalRequestConflict", "", v1::UNREACHABLE, "an earlier attempt is still in progress"},
    {"InternalError", "", v1::UNREACHABLE, kServerFailed},
    {"ServiceUnavailable", "", v1::UNREACHABLE, kServerFailed},
    {"SlowDown", "", v1::UNREACHABLE, kServerFailed},
    {"NotImplemented", "", v1::NOT_SUPPORTED, kLacksFeature},
};

}  // namespace

absl::StatusOr<ListingPage> ParseListingPage(std::string_view body) {
  const auto invalid = [](std::string_view cause) {
    return MakeError(v1::INPUT_OUTPUT, StrCat("the response is not a bucket listing (", cause,
                                              "): check that the endpoint is an S3 service"));
  };
  const absl::StatusOr<std::vector<XmlElement>> elements = ParseXmlElements(body);
  if (!elements.ok()) return invalid(FromAbsl(elements.status().message()));
  ListingPage page;
  Bucket::Object object;
  std::string truncated;
  bool is_encoded = false;
  for (const auto& [path, text] : *elements) {
    if (path == "/ListBucketResult/Contents/Key") object.key = text;
    if (path == "/ListBucketResult/Contents/Size" && !absl::SimpleAtoi(text, &object.bytes))
      return invalid("a size is not a number");
    if (path == "/ListBucketResult/Contents/StorageClass")
      object.may_be_offline = !IsOnlineStorageClass(text);
    if (path == "/ListBucketResult/Contents") page.objects.push_back(std::exchange(object, {}));
    if (path == "/ListBucketResult/CommonPrefixes/Prefix") page.objects.push_back({text, 0});
    if (path == "/ListBucketResult/IsTruncated") truncated = text;
    if (path == "/ListBucketResult/NextContinuationToken") page.next_token = text;
    if (path == "/ListBucketResult/EncodingType") is_encoded = text == "url";
  }
  if (truncated == "false")
    page.next_token.clear();
  else if (truncated != "true" || page.next_token.empty())
    return invalid("it has neither an end nor a continuation token");
  if (is_encoded)
    for (Bucket::Object& listed : page.objects) listed.key = UrlDecode(listed.key);
  return page;
}

absl::Status ParseDeleteResult(std::string_view body) {
  const absl::StatusOr<std::vector<XmlElement>> elements = ParseXmlElements(body);
  if (!elements.ok() || elements->empty() || elements->back().path != "/DeleteResult")
    return MakeError(v1::INPUT_OUTPUT, "the response to a deletion is malformed");
  for (const auto& [path, text] : *elements)
    if (path == "/DeleteResult/Error/Code" && text != "NoSuchKey")
      return MakeError(v1::INPUT_OUTPUT, StrCat("an object was not deleted (",
                                                EscapeControls(text.substr(0, kMaxQuotedBytes)),
                                                "): allow the key to delete objects"));
  return absl::OkStatus();
}

std::optional<int64_t> ClockSkewSeconds(const HttpTransport::Response& response, uint64_t now_ns) {
  absl::Time time;
  if (!absl::ParseTime("%a, %d %b %Y %H:%M:%S GMT", response.date, &time, nullptr))
    return std::nullopt;
  return absl::ToInt64Seconds(absl::FromUnixNanos(static_cast<int64_t>(now_ns)) - time);
}

std::string DescribeClockSkew(int64_t seconds) {
  return StrCat("this machine's clock is ",
                DurationToString(static_cast<uint64_t>(std::abs(seconds)) * 1000),
                seconds > 0 ? " ahead of" : " behind", " the server's: check NTP on both");
}

bool IsFailure(const HttpTransport::Request& request, const HttpTransport::Response& response) {
  if (response.status / 100 != 2) return true;
  if (request.method == "GET" || response.body.empty()) return false;
  const absl::StatusOr<std::vector<XmlElement>> elements = ParseXmlElements(response.body);
  return elements.ok() && !elements->empty() && elements->back().path == "/Error";
}

absl::Status S3Error(const HttpTransport::Response& response, uint64_t now_ns) {
  std::string code, message;
  for (const auto& [path, text] :
       ParseXmlElements(response.body).value_or(std::vector<XmlElement>())) {
    if (path == "/Error/Code") code = text;
    if (path == "/Error/Message") message = text;
  }
  const auto error = [&](Reason reason, std::string_view text) {
    const std::string said = code.empty() ? "" : StrCat(" ", code, ": ", message);
    return MakeError(reason, StrCat(text, " (HTTP ", response.status,
                                    EscapeControls(said.substr(0, kMaxQuotedBytes)), ")"));
  };
  // Servers use different codes for a wrong clock, so it is recognised by the date.
  const int64_t skew = ClockSkewSeconds(response, now_ns).value_or(0);
  const bool blames_time =
      code == "RequestTimeTooSkewed" || code == "InvalidRequest" || code.empty();
  if (blames_time && response.status / 100 == 4 && std::abs(skew) >= kMaxSkewSeconds)
    return error(v1::INVALID, DescribeClockSkew(skew));
  for (const KnownS3Error& known : kKnownS3Errors)
    if (code == known.code && message.find(known.phrase) != message.npos)
      return error(known.reason, known.text);
  const bool is_transient =
      response.status == 408 || response.status == 429 || response.status >= 500;
  if (absl::StartsWithIgnoreCase(code, "kms") || absl::StrContains(message, "KMS"))
    return is_transient && response.status != 501
               ? error(v1::UNREACHABLE, kKmsFailed)
               : error(v1::INVALID,
                       "the encryption key cannot be used: check encryption and kms-key, and the "
                       "key's state and policy in the KMS");
  if (response.status == 507) return error(v1::NO_SPACE, kBucketFull);
  if (response.status == 501) return error(v1::NOT_SUPPORTED, kLacksFeature);
  if (response.status == 407)
    return error(v1::ACCESS_DENIED,
                 "the proxy refuses the request: check the user and password in proxy");
  // Amazon S3 redirects the requests for a new bucket until its name has spread through DNS.
  if (response.status == 307)
    return error(v1::UNREACHABLE,
                 "the server redirects the request: use the endpoint of the bucket's region");
  if (response.status == 412) return error(v1::ENTRY_EXISTS, "the object already exists");
  if (is_transient) return error(v1::UNREACHABLE, kServerFailed);
  return error(v1::INVALID, "the server refused the request: check the endpoint and the region");
}

}  // namespace appendfs
