#include "common/s3/s3_bucket.h"

#include <chrono>
#include <set>
#include <utility>

#include "common/s3/responses.h"
#include "common/security/secrets.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr int kMaxS3Attempts = 4;
constexpr Duration kFirstS3Backoff = std::chrono::milliseconds(200);
constexpr uint64_t kMaxObjectBytes = 5ull << 30;
constexpr int kMaxKeysPerPage = 1000;

}  // namespace

S3Bucket::S3Bucket(BucketConfig config, std::unique_ptr<HttpTransport> transport,
                   const Clock& clock)
    : config_(std::move(config)), transport_(std::move(transport)), clock_(clock) {}

absl::StatusOr<std::unique_ptr<S3Bucket>> S3Bucket::Open(const std::string& path,
                                                         const Clock& clock,
                                                         std::function<bool()> is_cancelled) {
  APPENDFS_ASSIGN_OR_RETURN(BucketConfig config, LoadBucketConfig(*MakePosixFileSystem(), path));
  auto transport = MakeCurlTransport(config.ca_file, std::move(is_cancelled));
  return std::make_unique<S3Bucket>(std::move(config), std::move(transport), clock);
}

std::string S3Bucket::location() const {
  return StrCat(config_.uses_tls ? "https://" : "http://", config_.host, "/", config_.bucket, "/",
                config_.prefix);
}

absl::Status S3Bucket::WithLocation(const absl::Status& status) const {
  return MakeError(ReasonOf(status), StrCat(location(), ": ", FromAbsl(status.message())));
}

absl::StatusOr<std::string> S3Bucket::SendOnce(const S3Request& request) {
  HttpTransport::Request http = SignS3Request(config_, request, clock_.WallNanos());
  if (request.method == "GET" && !request.key.empty()) http.max_response_bytes = kMaxObjectBytes;
  APPENDFS_ASSIGN_OR_RETURN(HttpTransport::Response response, transport_->Send(http));
  clock_skew_seconds_ = ClockSkewSeconds(response, clock_.WallNanos());
  if (response.status / 100 != 2) return S3Error(response, clock_.WallNanos());
  return std::move(response.body);
}

absl::StatusOr<std::string> S3Bucket::Send(const S3Request& request) {
  for (int attempt = 1;; ++attempt) {
    absl::StatusOr<std::string> body = SendOnce(request);
    if (body.ok()) return body;
    // No other writer uses the key, so an earlier attempt has succeeded and its response was lost.
    if (attempt > 1 && HasReason(body.status(), v1::ENTRY_EXISTS)) return std::string();
    if (!IsTransient(body.status()) || attempt == kMaxS3Attempts)
      return WithLocation(body.status());
    const int jitter = static_cast<unsigned char>(RandomBytes(1)[0]);
    transport_->Pause(kFirstS3Backoff * (1 << (attempt - 1)) * (256 + jitter) / 512);
  }
}

absl::Status S3Bucket::Put(const std::string& key, std::string_view bytes) {
  if (bytes.size() > kMaxObjectBytes)
    return WithLocation(MakeError(v1::TOO_LARGE, StrCat(key, " would be larger than 5 GiB")));
  return PutWithMd5(key, bytes, ContentMd5(bytes));
}

absl::Status S3Bucket::PutWithMd5(const std::string& key, std::string_view bytes,
                                  const std::string& md5) {
  S3Request request{.method = "PUT",
                    .key = config_.prefix + key,
                    .headers = {{"content-md5", md5}},
                    .body = bytes};
  if (supports_conditional_put_) {
    request.headers["if-none-match"] = "*";
    absl::Status status = Send(request).status();
    if (!HasReason(status, v1::NOT_SUPPORTED)) return status;
    supports_conditional_put_ = false;
    request.headers.erase("if-none-match");
  }
  return Send(request).status();
}

absl::StatusOr<std::string> S3Bucket::Get(const std::string& key) {
  return Send({.method = "GET", .key = config_.prefix + key});
}

absl::StatusOr<std::vector<Bucket::Object>> S3Bucket::List(const std::string& directory) {
  return ListInPages(directory, kMaxKeysPerPage);
}

absl::StatusOr<std::vector<Bucket::Object>> S3Bucket::ListInPages(const std::string& directory,
                                                                  int page_size) {
  const std::string prefix = config_.prefix + directory;
  // Without the encoding, one foreign key with a control character would make the XML invalid.
  S3Request request{.method = "GET",
                    .query = {{"delimiter", "/"},
                              {"encoding-type", "url"},
                              {"list-type", "2"},
                              {"max-keys", StrCat(page_size)},
                              {"prefix", prefix}}};
  std::vector<Object> objects;
  std::set<std::string> tokens;
  while (true) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string body, Send(request));
    const absl::StatusOr<ListingPage> page = ParseListingPage(body);
    if (!page.ok()) return WithLocation(page.status());
    for (const Object& object : page->objects) {
      if (!object.key.starts_with(prefix))
        return WithLocation(MakeError(v1::INPUT_OUTPUT, "the server lists keys of another prefix"));
      if (object.key != prefix)
        objects.push_back({object.key.substr(config_.prefix.size()), object.bytes});
    }
    if (page->next_token.empty()) return objects;
    if (!tokens.insert(page->next_token).second)
      return WithLocation(MakeError(v1::INPUT_OUTPUT, "the server repeats a page of its listing"));
    request.query["continuation-token"] = page->next_token;
  }
}

absl::Status S3Bucket::Delete(const std::string& key) {
  absl::Status status = Send({.method = "DELETE", .key = config_.prefix + key}).status();
  if (HasReason(status, v1::NO_ENTRY)) return absl::OkStatus();
  return status;
}

}  // namespace appendfs
