#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/clock.h"
#include "common/s3/bucket.h"
#include "common/s3/bucket_config.h"
#include "common/s3/credential_process.h"
#include "common/s3/http_transport.h"
#include "common/s3/lifecycle.h"
#include "common/s3/request_limiter.h"
#include "common/s3/signer.h"
#include "common/s3/xml_elements.h"

namespace appendfs {

// A bucket of an S3-compatible service. Each request is tried up to four times, with exponential
// backoff and jitter. An object is written with one request, so it has at most 5 GiB. Not
// thread-safe.
class S3Bucket final : public Bucket {
 public:
  // Without `credentials`, the keys are those in `config`.
  S3Bucket(BucketConfig config, std::unique_ptr<HttpTransport> transport, const Clock& clock,
           CredentialProcess* credentials = nullptr, std::function<bool()> is_cancelled = nullptr);
  // Reads the configuration from the file at `path`, and connects with libcurl. `credentials` must
  // outlive the result.
  static absl::StatusOr<std::unique_ptr<S3Bucket>> Open(const std::string& path, const Clock& clock,
                                                        CredentialProcess& credentials,
                                                        const std::function<bool()>& is_cancelled);
  // `observer` gets each request that has a response. It must be thread-safe.
  using Observer = std::function<void(const S3Request&, const HttpTransport::Response&)>;
  void SetObserver(Observer observer) { observer_ = std::move(observer); }

  std::string location() const override;
  absl::Status Put(const std::string& key, std::string_view bytes) override;
  absl::StatusOr<std::string> Get(const std::string& key) override;
  absl::StatusOr<std::vector<Object>> List(const std::string& directory) override;
  absl::Status Delete(const std::string& key) override;
  absl::Status ListTree(const std::string& directory,
                        const std::function<void(const Object&)>& visit) override;
  absl::Status DeleteMany(std::span<const std::string> keys) override;
  absl::StatusOr<std::string> GetVersion(const std::string& key,
                                         const std::string& version) override;
  absl::StatusOr<Version> FindVersion(const std::string& key, const std::string& version) override;
  absl::Status RunConcurrently(size_t count, const Request& request) override;
  bool has_object_lock() const override { return config_.object_lock; }
  absl::Status Lock(const std::string& key, const std::string& version, uint64_t until_ns) override;

  // For testing a server's behaviour.
  absl::Status PutWithMd5(const std::string& key, std::string_view bytes, const std::string& md5);
  absl::StatusOr<std::vector<Object>> ListInPages(const std::string& directory, int page_size);
  absl::Status DeleteVersion(const std::string& key, const std::string& version);
  struct Retention {
    bool is_compliance = false;
    uint64_t until_ns = 0;
  };
  absl::StatusOr<Retention> GetRetention(const std::string& key, const std::string& version);
  // Succeeds also if the key may not read the rules, or the server does not have that API.
  absl::StatusOr<Lifecycle> GetLifecycle();
  // Returns up to `page_size` objects below `directory`, at any depth, with one request.
  absl::StatusOr<std::vector<Object>> ListFirstPage(const std::string& directory, int page_size);
  // Returns how far the local clock was ahead of the server's at the last response.
  std::optional<int64_t> clock_skew_seconds() const { return clock_skew_seconds_; }
  const BucketConfig& config() const { return config_; }

 private:
  absl::StatusOr<HttpTransport::Response> Send(const S3Request& request);
  absl::StatusOr<HttpTransport::Response> SendOnce(const S3Request& request);
  enum class Listing { kDirectory, kTree, kFirstPageOfTree };
  absl::Status VisitListing(const std::string& directory, int page_size, Listing listing,
                            const std::function<void(const Object&)>& visit);
  absl::Status WithLocation(const absl::Status& status) const;
  absl::Status PutRetention(const std::string& key, const std::string& version, uint64_t until_ns);
  // Returns the elements of the response to a GET.
  absl::StatusOr<std::vector<XmlElement>> GetXml(const S3Request& request);

  BucketConfig config_;
  const std::unique_ptr<HttpTransport> transport_;
  const Clock& clock_;
  CredentialProcess* const credentials_;
  const std::function<bool()> is_cancelled_;
  Observer observer_;
  // For RunConcurrently. Without the function, the bucket has only its own connection.
  std::function<std::unique_ptr<HttpTransport>()> make_transport_;
  std::vector<std::unique_ptr<S3Bucket>> idle_connections_;
  std::shared_ptr<RequestLimiter> limiter_;  // set in those connections
  bool was_throttled_ = false;               // the last request
  bool supports_conditional_put_ = true, supports_batch_deletion_ = true;
  std::optional<int64_t> clock_skew_seconds_;
};

}  // namespace appendfs
