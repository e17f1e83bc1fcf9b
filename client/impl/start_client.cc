#include "client/impl/start_client.h"

#include <utility>

#include "client/impl/client_impl.h"

namespace appendfs {

absl::StatusOr<StartedClient> StartClient(ClientOptions options,
                                          const std::optional<ClusterFacts>& known,
                                          RestartJournal* journal) {
  APPENDFS_ASSIGN_OR_RETURN(auto components,
                            ClientComponents::Connect(std::move(options), known, journal));
  StartedClient started;
  started.components = components.get();
  started.facts = components->session().facts();
  started.connected = !components->session().is_deferred();
  started.client = std::make_unique<ClientImpl>(std::move(components));
  return started;
}

}  // namespace appendfs
