#include <curl/curl.h>
#include <glog/logging.h>

#include <array>
#include <cstdio>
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
  const HttpTransport::Request& request;
  CURL* easy = nullptr;
  std::string_view unsent;
  HttpTransport::Response response;
};

// Returns 0 until the response's status line has arrived.
int ResponseStatus(CURL* easy) {
  long status = 0;
  curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
  return static_cast<int>(status);
}

// Lets libcurl repeat an upload at once if the server had closed the idle connection.
int SeekRequestBody(void* context, curl_off_t offset, int origin) {
  auto& transfer = *static_cast<CurlTransfer*>(context);
  const std::string_view body = transfer.request.body;
  if (origin != SEEK_SET || offset < 0 || static_cast<size_t>(offset) > body.size())
    return CURL_SEEKFUNC_CANTSEEK;
  transfer.unsent = body.substr(static_cast<size_t>(offset));
  return CURL_SEEKFUNC_OK;
}

size_t ReadRequestBody(char* into, size_t /*size*/, size_t count, void* context) {
  std::string_view& unsent = static_cast<CurlTransfer*>(context)->unsent;
  const size_t copied = unsent.copy(into, count);
  unsent.remove_prefix(copied);
  return copied;
}

size_t WriteResponseBody(char* bytes, size_t /*size*/, size_t count, void* context) {
  auto& transfer = *static_cast<CurlTransfer*>(context);
  if (transfer.response.body.size() + count > transfer.request.max_response_bytes) return 0;
  transfer.response.body.append(bytes, count);
  if (transfer.request.received_bytes && ResponseStatus(transfer.easy) / 100 == 2)
    *transfer.request.received_bytes += count;
  return count;
}

std::string ResponseHeader(CURL* easy, const char* name) {
  curl_header* header = nullptr;
  return curl_easy_header(easy, name, 0, CURLH_HEADER, -1, &header) == CURLHE_OK ? header->value
                                                                                 : "";
}

absl::Status CurlError(CURLcode code, std::string_view detail, bool has_proxy) {
  if (detail.empty()) detail = curl_easy_strerror(code);
  switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION:
      return MakeError(v1::NOT_BELIEVED,
                       StrCat("the server's certificate is not trusted (", detail,
                              "): check the endpoint, or name the server's CA with ca-file. A "
                              "bucket with a dot in its name needs 'addressing = path'"));
    case CURLE_SSL_CACERT_BADFILE:
      return MakeError(v1::NOT_BELIEVED, StrCat("the CA certificates cannot be read (", detail,
                                                "): check ca-file, or install ca-certificates"));
    case CURLE_SSL_CONNECT_ERROR:
      return MakeError(v1::UNREACHABLE, StrCat("the TLS handshake failed (", detail,
                                               "): check that the endpoint serves HTTPS"));
    case CURLE_WRITE_ERROR: return MakeError(v1::TOO_LARGE, "the server's response is too large");
    default:
      return MakeError(v1::UNREACHABLE,
                       StrCat("the server cannot be reached (", detail, "): check the endpoint",
                              has_proxy ? ", the proxy" : "", " and the network"));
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
    CurlTransfer transfer{.request = request, .unsent = request.body};
    if (request.headers.contains("range"))
      transfer.response.body.reserve(request.max_response_bytes);
    std::array<char, CURL_ERROR_SIZE> detail{};
    const std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> easy(curl_easy_init(),
                                                                   curl_easy_cleanup);
    CHECK(easy != nullptr);
    transfer.easy = easy.get();
    Configure(easy.get(), request, transfer);
    curl_easy_setopt(easy.get(), CURLOPT_HTTPHEADER, lines);
    curl_easy_setopt(easy.get(), CURLOPT_ERRORBUFFER, detail.data());
    const CURLcode code = Perform(easy.get(), request.response_timeout);
    if (code == CURLE_ABORTED_BY_CALLBACK)
      return MakeError(v1::INTERRUPTED, "the request was cancelled");
    if (code != CURLE_OK) return CurlError(code, detail.data(), !request.proxy.empty());
    transfer.response.status = ResponseStatus(easy.get());
    transfer.response.date = ResponseHeader(easy.get(), "date");
    transfer.response.content_range = ResponseHeader(easy.get(), "content-range");
    transfer.response.version = ResponseHeader(easy.get(), "x-amz-version-id");
    transfer.response.expiration = ResponseHeader(easy.get(), "x-amz-expiration");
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
    // Without these two, libcurl would follow https_proxy, no_proxy and similar variables.
    curl_easy_setopt(easy, CURLOPT_PROXY, std::string(request.proxy).c_str());
    curl_easy_setopt(easy, CURLOPT_NOPROXY, "");
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    // Cancelling does not wait for a DNS lookup, whose thread then lives until the lookup ends.
    curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L);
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
    curl_easy_setopt(easy, CURLOPT_SEEKFUNCTION, SeekRequestBody);
    curl_easy_setopt(easy, CURLOPT_SEEKDATA, &transfer);
  }

  // Uses the multi interface, because curl_easy_perform notices a cancellation only once a second.
  CURLcode Perform(CURL* easy, Duration response_timeout) {
    const SystemClock clock;
    const Duration began = clock.Monotonic();
    curl_multi_add_handle(multi_.get(), easy);
    int running = 1, queued = 0;
    bool is_late = false;
    while (!is_cancelled_() && curl_multi_perform(multi_.get(), &running) == CURLM_OK &&
           running > 0) {
      is_late = clock.Monotonic() - began > response_timeout && ResponseStatus(easy) == 0;
      if (is_late) break;
      curl_multi_poll(multi_.get(), nullptr, 0, kCancelPollMs, nullptr);
    }
    const CURLMsg* const done = curl_multi_info_read(multi_.get(), &queued);
    const CURLcode code = done      ? done->data.result
                          : is_late ? CURLE_OPERATION_TIMEDOUT
                                    : CURLE_ABORTED_BY_CALLBACK;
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
