#pragma once

#include <cstdint>
#include <random>
#include <string>

#include "client/local_host.h"
#include "common/ids.h"
#include "common/protocol.h"
#include "common/status.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/version.h"
#include "proto/master.pb.h"

namespace appendfs {

// Returns a request for a new session. The leader gives all retries of it the same session.
inline v1::OpenSessionRequest NewOpenSessionRequest(const std::string& cluster_uuid,
                                                    const std::string& description) {
  v1::OpenSessionRequest request;
  *request.mutable_version() = OurProtocol();
  request.set_program_version(ProgramVersion());
  request.set_host(ThisHostName());
  request.set_cluster_uuid(cluster_uuid);
  request.set_follows_logs(true);
  request.set_description(ToValidUtf8(description));
  std::random_device random;
  request.set_request_id(uint64_t{random()} << 32 | random());
  return request;
}

inline InodeId RootOf(const v1::OpenSessionResponse& response) {
  return response.root() == 0 ? kRootInode : InodeId(response.root());
}

// Returns WRONG_CLUSTER if a new identity has another root than `root`, which may be unset. In such
// a session, every file of the client would seem removed, and its queued records would be dropped.
inline absl::Status CheckSameRoot(const v1::OpenSessionResponse& response, InodeId root) {
  if (!root || RootOf(response) == root) return absl::OkStatus();
  return MakeError(
      v1::WRONG_CLUSTER,
      StrCat("this client started with the root directory inode=", root,
             ", but its identity now has inode=", RootOf(response), ": restart the client"));
}

}  // namespace appendfs
