#include "cli/console/leader_page_client.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_split.h"
#include "common/interruption.h"
#include "common/security/access.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

// A page takes a few seconds if a chunkserver is unresponsive. After that, try the next master.
constexpr std::chrono::milliseconds kMaxPageTimeout = std::chrono::seconds(8);

CallOptions WithPageTimeout(CallOptions options) {
  options.timeout = std::min(options.timeout, kMaxPageTimeout);
  return options;
}

}  // namespace

LeaderPageClient::LeaderPageClient(const std::string& addresses, CallOptions options)
    : given_(absl::StrSplit(addresses, ',')),
      options_(WithPageTimeout(std::move(options))),
      addresses_(given_) {}

absl::StatusOr<HttpServer::Page> LeaderPageClient::Get(const std::string& path,
                                                       const HttpServer::Query& query) {
  APPENDFS_RETURN_IF_ERROR(CheckRole());
  v1::GetPageRequest request;
  request.set_path(path);
  for (const auto& [name, value] : query) {
    v1::GetPageRequest::Parameter& parameter = *request.add_query();
    parameter.set_name(name);
    parameter.set_value(value);
  }
  absl::Status failure;
  for (const std::string& address : Addresses()) {
    APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
    absl::StatusOr<v1::GetPageResponse> response = ClientFor(address)->Call(request);
    // An idle channel may notice only now that the master has restarted.
    if (HasReason(response.status(), v1::UNREACHABLE)) {
      OnFailure(address);
      response = ClientFor(address)->Call(request);
    }
    if (response.ok()) {
      OnResponse(address, *response);
      return HttpServer::Page{static_cast<int>(response->status()), response->content_type(),
                              response->body()};
    }
    if (!IsTransient(response.status())) return response.status();
    OnFailure(address);
    // The lack of a quorum explains more than one master that is down.
    if (!HasReason(failure, v1::NOT_LEADER)) failure = response.status();
  }
  return failure;
}

std::shared_ptr<const MasterAdminClient> LeaderPageClient::CurrentMaster() {
  return ClientFor(Addresses().front());
}

// Checked locally, because the master would record each request in its audit log as a refusal.
absl::Status LeaderPageClient::CheckRole() const {
  options_.MaybeReloadIdentity();
  const std::shared_ptr<const Identity> identity =
      options_.credentials ? options_.credentials->identity() : nullptr;
  if (!identity || MayCall("/appendfs.v1.Console/GetPage", identity->subject()).ok())
    return absl::OkStatus();
  return MakeError(v1::NOT_SUPPORTED,
                   StrCat(RoleName(identity->subject().role), " ", identity->subject().name,
                          " may only search in files: the other pages require the role operator "
                          "or viewer"));
}

std::vector<std::string> LeaderPageClient::Addresses() {
  absl::MutexLock lock(&mutex_);
  return addresses_;
}

std::shared_ptr<const MasterAdminClient> LeaderPageClient::ClientFor(const std::string& address) {
  absl::MutexLock lock(&mutex_);
  std::shared_ptr<const MasterAdminClient>& client = clients_[address];
  if (!client) client = std::make_shared<MasterAdminClient>(address, options_);
  return client;
}

void LeaderPageClient::OnResponse(const std::string& address, const v1::GetPageResponse& response) {
  // A caller on a master's local socket may have no identity for the other masters.
  if (address.starts_with("unix:")) return;
  std::vector<std::string> addresses;
  const auto add = [&addresses](const std::string& one) {
    if (!one.empty() && std::ranges::find(addresses, one) == addresses.end())
      addresses.push_back(one);
  };
  absl::MutexLock lock(&mutex_);
  // `address` may be a follower, which has redirected the request. The advertised address of each
  // new leader gets one chance only, because it may be unreachable from this machine.
  if (std::exchange(leader_, response.leader()) != response.leader()) add(leader_);
  add(address);
  for (const std::string& one : response.masters()) add(one);
  for (const std::string& one : given_) add(one);
  addresses_ = std::move(addresses);
}

// gRPC waits longer after each failed attempt to connect, but a new channel connects at once.
void LeaderPageClient::OnFailure(const std::string& address) {
  absl::MutexLock lock(&mutex_);
  clients_.erase(address);
}

}  // namespace appendfs::cli
