#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <utility>

#include "common/link/server_stream.h"
#include "common/util/address.h"
#include "master/base/known_masters.h"
#include "master/server/leader_tracker.h"
#include "master/server/master_link_table.h"
#include "proto/masters.pb.h"

namespace appendfs {

// The server side of a connection on which a peer asks for the current leader (LeaderCall). It
// also carries probes and reports of broken links. `tracker`, `masters` and `links` must outlive
// it.
class LeaderStream final : public ServerStream<v1::LeaderAnswer> {
 public:
  // `cluster_uuid` identifies this master's cluster.
  LeaderStream(std::shared_ptr<FrameLink> link, LeaderTracker& tracker, const KnownMasters& masters,
               MasterLinkTable& links, std::string cluster_uuid)
      : ServerStream(link),
        peer_host_(SplitAddress(link->address()).first),
        may_be_master_(!link->peer() || link->peer()->role == v1::ROLE_MASTER),
        tracker_(tracker),
        masters_(masters),
        links_(links),
        cluster_uuid_(std::move(cluster_uuid)) {}

 private:
  absl::Status OnHello(const FrameParser::Frame& frame) override;
  absl::Status OnMessage(const FrameParser::Frame& frame) override;
  bool Admitted() override;
  void OnEnded() override {}

  void Answer(uint64_t id, const LeaderTracker::Leader& leader, bool with_links);

  const std::string peer_host_;
  const bool may_be_master_;  // only masters may learn the addresses of clients
  LeaderTracker& tracker_;
  const KnownMasters& masters_;
  MasterLinkTable& links_;
  const std::string cluster_uuid_;
  std::atomic<int> waiting_{0};
};

}  // namespace appendfs
