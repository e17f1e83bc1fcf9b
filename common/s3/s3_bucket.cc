#include "common/s3/s3_bucket.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "common/s3/responses.h"
#include "common/s3/retry.h"
#include "common/str_cat.h"
#include "common/util/parallel.h"

namespace appendfs {
namespace {

constexpr char kS3Namespace[] = " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"";
constexpr uint64_t kMaxObjectBytes = 5ull << 30;
constexpr int kMaxKeysPerPage = 1000;
// A million requests then take 17 minutes at a round trip of 50 ms.
constexpr int kMaxConcurrentRequests = 48;

}  // namespace

S3Bucket::S3Bucket(BucketConfig config, std::unique_ptr<HttpTransport> transport,
                   const Clock& clock, CredentialProcess* credentials,
                   std::function<bool()> is_cancelled)
    : config_(std::move(config)),
      transport_(std::move(transport)),
      clock_(clock),
      credentials_(credentials),
      is_cancelled_(std::move(is_cancelled)) {}

absl::StatusOr<std::unique_ptr<S3Bucket>> S3Bucket::Open(
    const std::string& path, const Clock& clock, CredentialProcess& credentials,
    const std::function<bool()>& is_cancelled) {
  APPENDFS_ASSIGN_OR_RETURN(BucketConfig config, LoadBucketConfig(*MakePosixFileSystem(), path));
  const auto make_transport = [ca_file = config.ca_file, is_cancelled] {
    return MakeCurlTransport(ca_file, is_cancelled);
  };
  auto bucket = std::make_unique<S3Bucket>(std::move(config), make_transport(), clock, &credentials,
                                           is_cancelled);
  bucket->make_transport_ = make_transport;
  return bucket;
}

absl::Status S3Bucket::RunConcurrently(size_t count, const Request& request) {
  if (!make_transport_ || count < 2) return Bucket::RunConcurrently(count, request);
  while (idle_connections_.size() < std::min<size_t>(count, kMaxConcurrentRequests)) {
    idle_connections_.push_back(std::make_unique<S3Bucket>(config_, make_transport_(), clock_,
                                                           credentials_, is_cancelled_));
    idle_connections_.back()->SetObserver(observer_);
  }
  const auto limiter = std::make_shared<RequestLimiter>(kMaxConcurrentRequests);
  for (const auto& connection : idle_connections_) connection->limiter_ = limiter;
  absl::Mutex mutex;  // guards `idle_connections_`
  return TryEachIndex(count, kMaxConcurrentRequests, [&](size_t i) {
    std::unique_ptr<S3Bucket> connection;
    {
      absl::MutexLock lock(&mutex);
      connection = std::move(idle_connections_.back());
      idle_connections_.pop_back();
    }
    absl::Status status = request(*connection, i);
    absl::MutexLock lock(&mutex);
    idle_connections_.push_back(std::move(connection));
    return status;
  });
}

std::string S3Bucket::location() const {
  return StrCat(config_.uses_tls ? "https://" : "http://", config_.host, "/", config_.bucket, "/",
                config_.prefix);
}

absl::Status S3Bucket::WithLocation(const absl::Status& status) const {
  return MakeError(ReasonOf(status), StrCat(location(), ": ", FromAbsl(status.message())));
}

absl::StatusOr<HttpTransport::Response> S3Bucket::SendOnce(const S3Request& request) {
  const bool has_process = credentials_ && !config_.credential_process.empty();
  if (has_process) {
    credentials_->Refresh(config_, is_cancelled_);
    APPENDFS_RETURN_IF_ERROR(credentials_->FillKeys(config_));
  }
  HttpTransport::Request http = SignS3Request(config_, request, clock_.WallNanos());
  if (request.method == "GET" && !request.key.empty())
    http.max_response_bytes =
        request.headers.contains("range") ? kMaxS3ErrorBytes : kMaxObjectBytes;
  APPENDFS_ASSIGN_OR_RETURN(HttpTransport::Response response, transport_->Send(http));
  was_throttled_ = response.status == 429 || response.status == 503;
  clock_skew_seconds_ = ClockSkewSeconds(response, clock_.WallNanos());
  if (observer_) observer_(request, response);
  if (!IsFailure(http, response)) return response;
  // Many valid keys may not read the rules, which is no reason to run the credential-process again.
  if (request.query.contains("lifecycle") && ParseLifecycle(response)) return response;
  absl::Status error = S3Error(response, clock_.WallNanos());
  if (!has_process || !HasReason(error, v1::ACCESS_DENIED)) return error;
  credentials_->OnAccessDenied();
  return MakeError(v1::ACCESS_DENIED, StrCat("with the keys that credential-process has printed, ",
                                             FromAbsl(error.message())));
}

absl::StatusOr<HttpTransport::Response> S3Bucket::Send(const S3Request& request) {
  int attempts = 0;
  const auto attempt = [&](int) {
    if (limiter_) limiter_->Begin();
    was_throttled_ = false;
    absl::StatusOr<HttpTransport::Response> response = SendOnce(request);
    if (limiter_) limiter_->End(was_throttled_);
    // No other writer uses the key, so an earlier attempt has succeeded and its response was lost.
    if (++attempts > 1 && HasReason(response.status(), v1::ENTRY_EXISTS)) response.emplace();
    return response;
  };
  while (true) {
    const uint64_t accepted = limiter_ ? limiter_->accepted() : 0;
    auto result = SendWithRetries(*transport_, attempt);
    if (result.ok()) return result;
    // Under a rate limit, the other connections can take every turn of one request.
    const bool is_crowded_out = was_throttled_ && limiter_ && limiter_->accepted() > accepted;
    if (!is_crowded_out) return WithLocation(result.status());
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
                    .headers = config_.UploadHeaders(),
                    .body = bytes};
  request.headers["content-md5"] = md5;
  if (supports_conditional_put_) {
    request.headers["if-none-match"] = "*";
    absl::Status status = Send(request).status();
    // Services have different errors for a header that they do not support.
    if (!HasReason(status, v1::NOT_SUPPORTED) && !HasReason(status, v1::INVALID)) return status;
    supports_conditional_put_ = false;
    request.headers.erase("if-none-match");
  }
  return Send(request).status();
}

absl::StatusOr<std::string> S3Bucket::Get(const std::string& key) { return GetVersion(key, ""); }

absl::StatusOr<std::string> S3Bucket::GetVersion(const std::string& key,
                                                 const std::string& version) {
  S3Request request{.method = "GET", .key = config_.prefix + key};
  if (!version.empty()) request.query["versionId"] = version;
  APPENDFS_ASSIGN_OR_RETURN(HttpTransport::Response response, Send(request));
  return std::move(response.body);
}

absl::StatusOr<std::vector<Bucket::Object>> S3Bucket::List(const std::string& directory) {
  return ListInPages(directory, kMaxKeysPerPage);
}

absl::StatusOr<std::vector<Bucket::Object>> S3Bucket::ListInPages(const std::string& directory,
                                                                  int page_size) {
  std::vector<Object> objects;
  APPENDFS_RETURN_IF_ERROR(VisitListing(directory, page_size, Listing::kDirectory,
                                        [&](const Object& object) { objects.push_back(object); }));
  return objects;
}

absl::StatusOr<std::vector<Bucket::Object>> S3Bucket::ListFirstPage(const std::string& directory,
                                                                    int page_size) {
  std::vector<Object> objects;
  APPENDFS_RETURN_IF_ERROR(VisitListing(directory, page_size, Listing::kFirstPageOfTree,
                                        [&](const Object& object) { objects.push_back(object); }));
  return objects;
}

absl::Status S3Bucket::ListTree(const std::string& directory,
                                const std::function<void(const Object&)>& visit) {
  return VisitListing(directory, kMaxKeysPerPage, Listing::kTree, visit);
}

absl::Status S3Bucket::VisitListing(const std::string& directory, int page_size, Listing listing,
                                    const std::function<void(const Object&)>& visit) {
  const std::string prefix = config_.prefix + directory;
  // Without the encoding, one foreign key with a control character would make the XML invalid.
  S3Request request{.method = "GET",
                    .query = {{"delimiter", "/"},
                              {"encoding-type", "url"},
                              {"list-type", "2"},
                              {"max-keys", StrCat(page_size)},
                              {"prefix", prefix}}};
  if (listing != Listing::kDirectory) request.query.erase("delimiter");
  std::set<std::string> tokens;
  while (true) {
    APPENDFS_ASSIGN_OR_RETURN(const HttpTransport::Response response, Send(request));
    const absl::StatusOr<ListingPage> page = ParseListingPage(response.body);
    if (!page.ok()) return WithLocation(page.status());
    for (const Object& object : page->objects) {
      if (!object.key.starts_with(prefix))
        return WithLocation(MakeError(v1::INPUT_OUTPUT, "the server lists keys of another prefix"));
      if (object.key != prefix)
        visit({object.key.substr(config_.prefix.size()), object.bytes, object.may_be_offline});
    }
    if (page->next_token.empty() || listing == Listing::kFirstPageOfTree) return absl::OkStatus();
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

absl::Status S3Bucket::DeleteMany(std::span<const std::string> keys) {
  if (keys.empty() || !supports_batch_deletion_) return Bucket::DeleteMany(keys);
  // Neither the prefix nor any key of ours has a character that XML would have to escape.
  std::string body = StrCat("<Delete", kS3Namespace, "><Quiet>true</Quiet>");
  for (const std::string& key : keys)
    body += StrCat("<Object><Key>", config_.prefix, key, "</Key></Object>");
  body += "</Delete>";
  const auto response = Send({.method = "POST",
                              .query = {{"delete", ""}},
                              .headers = {{"content-md5", ContentMd5(body)}},
                              .body = body});
  if (response.ok() && ParseDeleteResult(response->body).ok()) return absl::OkStatus();
  if (IsTransient(response.status()) || HasReason(response.status(), v1::INTERRUPTED))
    return response.status();
  // Services refuse batches with different errors, and a batch can fail for some keys. Single
  // deletions then either succeed, or show the cause.
  supports_batch_deletion_ = response.ok();
  return Bucket::DeleteMany(keys);
}

absl::Status S3Bucket::DeleteVersion(const std::string& key, const std::string& version) {
  return Send({.method = "DELETE", .key = config_.prefix + key, .query = {{"versionId", version}}})
      .status();
}

absl::StatusOr<Bucket::Version> S3Bucket::FindVersion(const std::string& key,
                                                      const std::string& version) {
  // The response to a HEAD would not say whether the object or the bucket is missing.
  S3Request request{
      .method = "GET", .key = config_.prefix + key, .headers = {{"range", "bytes=0-0"}}};
  if (!version.empty()) request.query["versionId"] = version;
  const absl::StatusOr<HttpTransport::Response> response = Send(request);
  if (HasReason(response.status(), v1::CHECKSUM_MISMATCH)) return Version{version, 0};  // no byte 0
  if (!response.ok()) return response.status();
  Version found{response->version, response->body.size(), response->expiration};
  const std::string& range = response->content_range;
  if (!range.empty() && !absl::SimpleAtoi(range.substr(range.rfind('/') + 1), &found.bytes))
    return WithLocation(MakeError(v1::INPUT_OUTPUT, "the server does not report an object's size"));
  return found;
}

absl::StatusOr<std::vector<XmlElement>> S3Bucket::GetXml(const S3Request& request) {
  APPENDFS_ASSIGN_OR_RETURN(const HttpTransport::Response response, Send(request));
  absl::StatusOr<std::vector<XmlElement>> elements = ParseXmlElements(response.body);
  if (!elements.ok()) return WithLocation(elements.status());
  return elements;
}

absl::StatusOr<Lifecycle> S3Bucket::GetLifecycle() {
  const S3Request request{.method = "GET", .query = {{"lifecycle", ""}}};
  APPENDFS_ASSIGN_OR_RETURN(const HttpTransport::Response response, Send(request));
  if (std::optional<Lifecycle> lifecycle = ParseLifecycle(response)) return *std::move(lifecycle);
  return WithLocation(
      MakeError(v1::INPUT_OUTPUT, "the server's lifecycle configuration is malformed"));
}

absl::StatusOr<S3Bucket::Retention> S3Bucket::GetRetention(const std::string& key,
                                                           const std::string& version) {
  const S3Request request{.method = "GET",
                          .key = config_.prefix + key,
                          .query = {{"retention", ""}, {"versionId", version}}};
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<XmlElement> elements, GetXml(request));
  Retention retention;
  for (const auto& [path, text] : elements) {
    absl::Time until;
    if (path.ends_with("/Mode")) retention.is_compliance = text == "COMPLIANCE";
    if (path.ends_with("/RetainUntilDate") &&
        absl::ParseTime(absl::RFC3339_full, text, &until, nullptr))
      retention.until_ns = static_cast<uint64_t>(std::max<int64_t>(absl::ToUnixNanos(until), 0));
  }
  return retention;
}

absl::Status S3Bucket::Lock(const std::string& key, const std::string& version, uint64_t until_ns) {
  if (version.empty())
    return WithLocation(MakeError(v1::NOT_SUPPORTED,
                                  "the bucket has no versions: create it with Object Lock, or "
                                  "remove object-lock from the archive file"));
  absl::Status locked = PutRetention(key, version, until_ns);
  if (locked.ok() || IsTransient(locked)) return locked;
  // The bucket's default retention may last longer, and a retention cannot be shortened.
  const absl::StatusOr<Retention> retention = GetRetention(key, version);
  if (!retention.ok() || retention->until_ns < until_ns) return locked;
  return retention->is_compliance ? absl::OkStatus()
                                  : PutRetention(key, version, retention->until_ns);
}

absl::Status S3Bucket::PutRetention(const std::string& key, const std::string& version,
                                    uint64_t until_ns) {
  const std::string until =
      absl::FormatTime("%Y-%m-%dT%H:%M:%SZ",
                       absl::FromUnixSeconds(static_cast<int64_t>(until_ns / 1'000'000'000 + 1)),
                       absl::UTCTimeZone());
  const std::string body =
      StrCat("<Retention", kS3Namespace, "><Mode>COMPLIANCE</Mode><RetainUntilDate>", until,
             "</RetainUntilDate></Retention>");
  return Send({.method = "PUT",
               .key = config_.prefix + key,
               .query = {{"retention", ""}, {"versionId", version}},
               .headers = {{"content-md5", ContentMd5(body)}},
               .body = body})
      .status();
}

}  // namespace appendfs
