#include "common/s3/presigned_client.h"

#include <algorithm>
#include <array>
#include <utility>

#include "common/s3/responses.h"
#include "common/s3/retry.h"
#include "common/str_cat.h"

namespace appendfs {

PresignedClient::PresignedClient(Connect connect, const Clock& clock)
    : connect_(std::move(connect)), clock_(clock) {}

std::unique_ptr<HttpTransport> PresignedClient::TakeTransport() {
  {
    absl::MutexLock lock(&mutex_);
    if (!idle_.empty()) {
      std::unique_ptr<HttpTransport> transport = std::move(idle_.back());
      idle_.pop_back();
      return transport;
    }
  }
  return connect_();
}

absl::StatusOr<HttpTransport::Response> PresignedClient::Send(HttpTransport::Request request) {
  // A client waits for most downloads, and a repeated request usually takes a faster path.
  constexpr std::array<Duration, 2> kFirstResponseTimeouts = {std::chrono::seconds(2),
                                                              std::chrono::seconds(8)};
  std::unique_ptr<HttpTransport> transport = TakeTransport();
  auto result =
      SendWithRetries(*transport, [&](int attempt) -> absl::StatusOr<HttpTransport::Response> {
        const auto index = static_cast<size_t>(attempt - 1);
        request.response_timeout = request.method == "GET" && index < kFirstResponseTimeouts.size()
                                       ? kFirstResponseTimeouts[index]
                                       : Duration::max();
        APPENDFS_ASSIGN_OR_RETURN(HttpTransport::Response response, transport->Send(request));
        if (IsFailure(request, response)) return S3Error(response, clock_.WallNanos());
        return response;
      });
  absl::MutexLock lock(&mutex_);
  idle_.push_back(std::move(transport));
  if (result.ok()) return result;
  return MakeError(ReasonOf(result.status()),
                   StrCat("the archive's bucket: ", FromAbsl(result.status().message())));
}

absl::Status PresignedClient::Put(const Url& url, std::string_view bytes,
                                  const std::string& content_md5,
                                  std::map<std::string, std::string> headers) {
  headers["content-md5"] = content_md5;
  return Send({.method = "PUT",
               .url = url.url,
               .headers = std::move(headers),
               .body = bytes,
               .ca_pem = url.ca_pem,
               .proxy = url.proxy})
      .status();
}

absl::StatusOr<std::string> PresignedClient::GetRange(const Url& url, uint64_t offset,
                                                      uint64_t length,
                                                      std::atomic<uint64_t>* received_bytes) {
  const HttpTransport::Request request{
      .method = "GET",
      .url = url.url,
      .headers = {{"range", StrCat("bytes=", offset, "-", offset + length - 1)}},
      .max_response_bytes = std::max(length, kMaxS3ErrorBytes),
      .ca_pem = url.ca_pem,
      .proxy = url.proxy,
      .received_bytes = received_bytes};
  APPENDFS_ASSIGN_OR_RETURN(HttpTransport::Response response, Send(request));
  // Some servers send a range with the status 200, so only the header counts.
  if (response.content_range.empty()
          ? offset != 0
          : !response.content_range.starts_with(StrCat("bytes ", offset, "-")))
    return MakeError(v1::NOT_SUPPORTED,
                     "the archive's bucket ignores the Range header: use another server");
  if (response.body.size() != length)
    return MakeError(v1::CHECKSUM_MISMATCH, StrCat("the archive's bucket has returned ",
                                                   response.body.size(), " of ", length, " bytes"));
  return std::move(response.body);
}

}  // namespace appendfs
