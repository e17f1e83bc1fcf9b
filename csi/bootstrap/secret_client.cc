#include "csi/bootstrap/secret_client.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "common/str_cat.h"

namespace appendfs::csi {
namespace {

std::string_view ExplainApiStatus(int status) {
  switch (status) {
    case 401: return "the API server does not accept the token of this pod's ServiceAccount";
    case 403: return "this pod's ServiceAccount must be allowed to get and update the Secret";
    case 404: return "the Secret must exist; apply the chart or the manifests again";
    case 409: return "another client changed the Secret at the same time";
    case 429: return "the API server is overloaded and limits the rate of requests";
    default:
      return status >= 500 ? "the API server or one of its admission webhooks is unavailable"
                           : "see the log of the API server";
  }
}

}  // namespace

SecretClient::SecretClient(FileSystem& files, std::string url, const std::string& account)
    : files_(files),
      url_(std::move(url)),
      account_(account),
      transport_(MakeCurlTransport(account + "/ca.crt", [] { return false; })) {}

absl::StatusOr<SecretClient::Secret> SecretClient::Get(const std::string& name) {
  Secret secret{.name = name};
  APPENDFS_ASSIGN_OR_RETURN(secret.object, Send("GET", name, ""));
  for (const auto& [key, value] : secret.object["data"].items())
    if (!value.is_string() || !absl::Base64Unescape(value.get<std::string>(), &secret.data[key]))
      return absl::InternalError(
          StrCat("the key ", key, " of the Secret ", name, " is not Base64"));
  return secret;
}

absl::Status SecretClient::Update(Secret secret) {
  // The object includes its resourceVersion, which makes the update conditional.
  nlohmann::json& data = secret.object["data"] = nlohmann::json::object();
  for (const auto& [key, value] : secret.data) data[key] = absl::Base64Escape(value);
  return Send("PUT", secret.name, secret.object.dump()).status();
}

absl::StatusOr<nlohmann::json> SecretClient::Send(const std::string& method,
                                                  const std::string& name,
                                                  const std::string& body) {
  // Kubelet replaces the token before it expires.
  APPENDFS_ASSIGN_OR_RETURN(const std::string token, ReadWholeFile(files_, account_ + "/token"));
  APPENDFS_ASSIGN_OR_RETURN(const std::string space,
                            ReadWholeFile(files_, account_ + "/namespace"));
  const absl::StatusOr<HttpTransport::Response> response = transport_->Send(
      {.method = method,
       .url = StrCat(url_, "/api/v1/namespaces/", absl::StripAsciiWhitespace(space), "/secrets/",
                     name),
       .headers = {{"authorization", StrCat("Bearer ", absl::StripAsciiWhitespace(token))},
                   {"content-type", "application/json"}},
       .body = body});
  if (!response.ok())
    return absl::UnavailableError(
        StrCat("the Kubernetes API at ", url_, ": ", response.status().message()));
  auto answer = nlohmann::json::parse(response->body, nullptr, /*allow_exceptions=*/false);
  if (response->status == 200 && answer.is_object()) return answer;
  const bool has_message = answer.is_object() && answer["message"].is_string();
  return absl::UnavailableError(
      StrCat("the Kubernetes API answered ", method, " with status ", response->status, " (",
             has_message ? answer["message"].get<std::string>() : "no message",
             "): ", ExplainApiStatus(response->status)));
}

}  // namespace appendfs::csi
