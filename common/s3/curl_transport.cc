#include <curl/curl.h>
#include <glog/logging.h>

#include <array>
#include <utility>

#include "common/s3/http_transport.h"
#include "common/str_cat.h"
#include "common/version.h"

namespace appendfs {
namespace {

constexpr int kCancelPollMs = 100;
constexpr long kConnectTimeoutSeconds = 10;
constexpr long kReceiveBufferBytes = 256 << 10;
// A transfer may take any time, but fails if it is slower than this for so long.
constexpr long kMinBytesPerSecond = 1000, kStallSeconds = 30;

struct CurlTransfer {
  std::string_view unsent;
  size_t max_bytes = 0;
  HttpTransport::Response response;
};

size_t ReadRequestBody(char* into, size_t /*size*/, size_t count, void* context) {
  std::string_view& unsent = static_cast<CurlTransfer*>(context)->unsent;
  const size_t copied = unsent.copy(into, count);
  unsent.remove_prefix(copied);
  return copied;
}

size_t WriteResponseBody(char* bytes, size_t /*size*/, size_t count, void* context) {
  auto& transfer = *static_cast<CurlTransfer*>(context);
  if (transfer.response.body.size() + count > transfer.max_bytes) return 0;
  transfer.response.body.append(bytes, count);
  return count;
}

std::string ResponseHeader(CURL* easy, const char* name) {
  curl_header* header = nullptr;
  return curl_easy_header(easy, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK ? header->value
                                                                                 : "";
}

absl::Status CurlError(CURLcode code, std::string_view detail) {
  if (detail.empty()) detail = curl_easy_strerror(code);
  switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION:
      return MakeError(v1::NOT_BELIEVED,
                       StrCat("the server's certificate is not trusted (", detail,
                              "): check the endpoint, or name the server's CA with ca-file"));
    case CURLE_SSL_CACERT_BADFILE:
      return MakeError(v1::NOT_BELIEVED, StrCat("the CA certificates cannot be read (", detail,
                                                "): check ca-file, or install ca-certificates"));
    case CURLE_SSL_CONNECT_ERROR:
      return MakeError(v1::UNREACHABLE, StrCat("the TLS handshake failed (", detail,
                                               "): check that the endpoint serves HTTPS"));
    case CURLE_WRITE_ERROR: return MakeError(v1::TOO_LARGE, "the server's response is too large");
    default:
      return MakeError(v1::UNREACHABLE, StrCat("the server cannot be reached (", detail,
                                               "): check the endpoint and the network"));
  }
}

class CurlTransport final : public HttpTransport {
 public:
  CurlTransport(std::string ca_file, std::function<bool()> is_cancelled)
      : ca_file_(std::move(ca_file)), is_cancelled_(std::move(is_cancelled)) {
    CHECK(multi_ != nullptr);
  }

  absl::StatusOr<Response> Send(const Request& request) override {
    curl_slist* lines = nullptr;
    for (const auto& [name, value] : request.headers)
      lines = curl_slist_append(lines, StrCat(name, ": ", value).c_str());
    const std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)> headers(lines,
                                                                              curl_slist_free_all);
    CurlTransfer transfer{.unsent = request.body, .max_bytes = request.max_response_bytes};
    if (request.headers.contains("range"))
      transfer.response.body.reserve(request.max_response_bytes);
    std::array<char, CURL_ERROR_SIZE> detail{};
    const std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> easy(curl_easy_init(),
                                                                   curl_easy_cleanup);
    CHECK(easy != nullptr);
    Configure(easy.get(), request, transfer);
    curl_easy_setopt(easy.get(), CURLOPT_HTTPHEADER, lines);
    curl_easy_setopt(easy.get(), CURLOPT_ERRORBUFFER, detail.data());
    const CURLcode code = Perform(easy.get());
    if (code == CURLE_ABORTED_BY_CALLBACK)
      return MakeError(v1::INTERRUPTED, "the request was cancelled");
    if (code != CURLE_OK) return CurlError(code, detail.data());
    long status = 0;
    curl_easy_getinfo(easy.get(), CURLINFO_RESPONSE_CODE, &status);
    transfer.response.status = static_cast<int>(status);
    transfer.response.date = ResponseHeader(easy.get(), "date");
    transfer.response.content_range = ResponseHeader(easy.get(), "content-range");
    transfer.response.version = ResponseHeader(easy.get(), "x-amz-version-id");
    return std::move(transfer.response);
  }

  void Pause(Duration time) override {
    const SystemClock clock;
    for (const Duration end = clock.Monotonic() + time;
         clock.Monotonic() < end && !is_cancelled_();)
      curl_multi_poll(multi_.get(), nullptr, 0, kCancelPollMs, nullptr);
  }

 private:
  void Configure(CURL* easy, const Request& request, CurlTransfer& transfer) const {
    curl_easy_setopt(easy, CURLOPT_URL, request.url.c_str());
    curl_easy_setopt(easy, CURLOPT_PROXY, "");  // ignores https_proxy and similar variables
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L);  // cancelling does not wait for a DNS lookup
    curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
    curl_easy_setopt(easy, CURLOPT_SSLVERSION, long{CURL_SSLVERSION_TLSv1_2});
    curl_easy_setopt(easy, CURLOPT_USERAGENT, StrCat("appendfs/", ProgramVersion()).c_str());
    curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT, kConnectTimeoutSeconds);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_LIMIT, kMinBytesPerSecond);
    curl_easy_setopt(easy, CURLOPT_LOW_SPEED_TIME, kStallSeconds);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, WriteResponseBody);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, &transfer);
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(easy, CURLOPT_BUFFERSIZE, kReceiveBufferBytes);
    if (!request.ca_pem.empty()) {
      curl_blob pem{const_cast<char*>(request.ca_pem.data()), request.ca_pem.size(),
                    CURL_BLOB_COPY};
      curl_easy_setopt(easy, CURLOPT_CAINFO_BLOB, &pem);
      curl_easy_setopt(easy, CURLOPT_CAPATH, nullptr);
    } else if (!ca_file_.empty()) {
      curl_easy_setopt(easy, CURLOPT_CAINFO, ca_file_.c_str());
      curl_easy_setopt(easy, CURLOPT_CAPATH, nullptr);
    }
    curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, request.method.c_str());
    if (request.method != "PUT" && request.method != "POST") return;
    curl_easy_setopt(easy, CURLOPT_UPLOAD, 1L);
    curl_easy_setopt(easy, CURLOPT_INFILESIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
    curl_easy_setopt(easy, CURLOPT_READFUNCTION, ReadRequestBody);
    curl_easy_setopt(easy, CURLOPT_READDATA, &transfer);
  }

  // Uses the multi interface, because curl_easy_perform notices a cancellation only once a second.
  CURLcode Perform(CURL* easy) {
    curl_multi_add_handle(multi_.get(), easy);
    int running = 1, queued = 0;
    while (!is_cancelled_() && curl_multi_perform(multi_.get(), &running) == CURLM_OK &&
           running > 0)
      curl_multi_poll(multi_.get(), nullptr, 0, kCancelPollMs, nullptr);
    const CURLMsg* const done = curl_multi_info_read(multi_.get(), &queued);
    const CURLcode code = done ? done->data.result : CURLE_ABORTED_BY_CALLBACK;
    curl_multi_remove_handle(multi_.get(), easy);
    return code;
  }

  const std::string ca_file_;
  const std::function<bool()> is_cancelled_;
  // Keeps the connection between requests.
  const std::unique_ptr<CURLM, decltype(&curl_multi_cleanup)> multi_{curl_multi_init(),
                                                                     curl_multi_cleanup};
};

}  // namespace

std::unique_ptr<HttpTransport> MakeCurlTransport(std::string ca_file,
                                                 std::function<bool()> is_cancelled) {
  static const CURLcode initialized = curl_global_init(CURL_GLOBAL_DEFAULT);
  CHECK_EQ(initialized, CURLE_OK);
  return std::make_unique<CurlTransport>(std::move(ca_file), std::move(is_cancelled));
}

}  // namespace appendfs
