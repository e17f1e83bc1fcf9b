#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/s3/http_transport.h"

namespace appendfs {

// Reads and writes objects through presigned URLs (signer.h), and reuses its connections. Calls
// block, and retry transient failures. Errors never contain the URL, which is a secret.
// Thread-safe.
class PresignedClient {
 public:
  struct Url {
    std::string url;
    std::string ca_pem;  // the CAs to trust; empty for those of the transport
    std::string proxy;
  };
  using Connect = std::function<std::unique_ptr<HttpTransport>()>;
  PresignedClient(Connect connect, const Clock& clock);

  // `headers` are the other headers that the URL is signed for.
  absl::Status Put(const Url& url, std::string_view bytes, const std::string& content_md5,
                   std::map<std::string, std::string> headers = {});
  // Returns exactly the range, which must not be empty. Fails with NO_ENTRY if the object does not
  // exist, and with CHECKSUM_MISMATCH if it is too short. Adds to `received_bytes` as bytes arrive.
  absl::StatusOr<std::string> GetRange(const Url& url, uint64_t offset, uint64_t length,
                                       std::atomic<uint64_t>* received_bytes = nullptr);

 private:
  absl::StatusOr<HttpTransport::Response> Send(HttpTransport::Request request);
  std::unique_ptr<HttpTransport> TakeTransport();

  const Connect connect_;
  const Clock& clock_;
  absl::Mutex mutex_;
  std::vector<std::unique_ptr<HttpTransport>> idle_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
