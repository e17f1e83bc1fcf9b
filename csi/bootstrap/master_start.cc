#include "csi/bootstrap/master_start.h"

#include <algorithm>
#include <chrono>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "cli/support/master_admin_client.h"
#include "common/link/join.h"
#include "common/s3/http_transport.h"
#include "common/str_cat.h"

namespace appendfs::csi {
namespace {

constexpr std::chrono::milliseconds kPeerTimeout = std::chrono::seconds(5);
// Starts the /readyz of a pod without any metadata. Pods of different releases read it.
constexpr std::string_view kEmptyVolume = "this master's volume is empty";

bool ReportsEmptyVolume(const std::string& master) {
  const size_t colon = master.rfind(':');
  int port = 0;
  if (!absl::SimpleAtoi(master.substr(colon + 1), &port)) return false;
  const absl::StatusOr<HttpTransport::Response> response =
      MakeCurlTransport("", [] { return false; })
          ->Send({.method = "GET",
                  .url = StrCat("http://", master.substr(0, colon), ":", port + 2, "/readyz"),
                  .response_timeout = kPeerTimeout});
  return response.ok() && response->body.starts_with(kEmptyVolume);
}

absl::StatusOr<std::string> ReadToken(FileSystem& files, const std::string& path) {
  absl::StatusOr<std::string> text = ReadWholeFile(files, path);
  if (HasReason(text.status(), v1::NO_ENTRY)) return std::string();
  if (text.ok()) absl::StripAsciiWhitespace(&*text);
  return text;
}

absl::StatusOr<bool> IsEmptyDirectory(FileSystem& files, const std::string& path) {
  const absl::StatusOr<std::vector<std::string>> names = files.List(path);
  if (HasReason(names.status(), v1::NO_ENTRY)) return true;
  APPENDFS_RETURN_IF_ERROR(names.status());
  return names->empty();
}

}  // namespace

absl::StatusOr<std::string> ChooseJoinOption(FileSystem& files, const MasterPod& pod) {
  APPENDFS_ASSIGN_OR_RETURN(const bool has_served, files.Exists(pod.data_directory + "/cluster"));
  if (has_served) return std::string();
  APPENDFS_ASSIGN_OR_RETURN(const bool is_empty, IsEmptyDirectory(files, pod.data_directory));
  const auto wait = [&](const std::string& reason) {
    return MakeError(v1::NOT_READY,
                     StrCat(is_empty ? kEmptyVolume : "this master has not served yet",
                            ", and it is waiting: ", reason));
  };
  std::vector<std::string> others = absl::StrSplit(pod.masters, ',');
  others.erase(others.begin() + static_cast<ptrdiff_t>(pod.index));
  const std::string other_masters = absl::StrJoin(others, ",");

  APPENDFS_ASSIGN_OR_RETURN(const std::string text, ReadToken(files, pod.token_file));
  if (absl::StatusOr<JoinToken> token = ParseJoinToken(text); token.ok()) {
    // The token may list only the masters that existed when it was created.
    token->masters = other_masters;
    const absl::Status found = FindInvitingCluster(*token, kPeerTimeout).status();
    if (found.ok()) return ToText(*token);
    return wait(StrCat(
        pod.token_file, " has a join token, but no master of that cluster answers (",
        found.message(),
        "). If all masters have lost their volumes, restore a backup here. To create a new cluster "
        "instead, empty the Secret of that file"));
  }
  const absl::Status answer = cli::MasterAdminClient(other_masters, {.timeout = kPeerTimeout})
                                  .Call(v1::ListServersRequest())
                                  .status();
  if (answer.ok()) return pod.masters;  // only an open cluster answers without an identity
  if (HasReason(answer, v1::ACCESS_DENIED))
    return wait(StrCat("the cluster is closed, and ", pod.token_file,
                       " has no join token yet: see the log of the leader's container 'tokens'"));
  if (!text.empty())
    return wait(StrCat(pod.token_file, " shows that a cluster has existed, but no master answers. ",
                       "Restore a backup here, or empty the Secret of that file"));
  if (pod.index != 0) return wait("the first master has not created the cluster yet");
  std::erase_if(others, ReportsEmptyVolume);
  if (others.empty()) return std::string();
  return wait(StrCat("it creates a cluster only if all masters are new, and these have not ",
                     "reported an empty volume: ", absl::StrJoin(others, ", ")));
}

}  // namespace appendfs::csi
