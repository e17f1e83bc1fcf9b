#pragma once

#include <memory>
#include <optional>

#include "client/appendfs.h"
#include "client/cluster_facts.h"

namespace appendfs {

class ClientComponents;
struct RestartJournal;

struct StartedClient {
  std::unique_ptr<Client> client;
  ClientComponents* components = nullptr;  // owned by `client`
  ClusterFacts facts;                      // to be stored for a later start
  bool connected = false;                  // false if the client has started from stored facts
};

// Like Client::Connect, but if no master responds within ClientOptions::connect_timeout and `known`
// is set, returns a client that connects in the background. An explicit refusal by a master, such
// as ACCESS_DENIED or WRONG_CLUSTER, is still an error.
//
// Until it has connected, the client's id is zero and its requests wait up to their timeout, as in
// any outage. If a master then refuses the session, they fail with that error. A spool accepts
// batches from the start, but sends none before it has a session. For `journal`, see
// ConnectWithJournal.
absl::StatusOr<StartedClient> StartClient(ClientOptions options,
                                          const std::optional<ClusterFacts>& known,
                                          RestartJournal* journal = nullptr);

}  // namespace appendfs
