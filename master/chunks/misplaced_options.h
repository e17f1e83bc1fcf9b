#pragma once

#include "common/clock.h"

namespace appendfs {

// Controls when a badly placed open chunk is closed, so that its file continues in a new chunk.
struct MisplacedOptions {
  Duration check_interval = std::chrono::seconds(1);
  // A chunk younger than this is not replaced for bad placement.
  Duration min_age = std::chrono::seconds(5);
  // For this long after a server has lagged, no chunk is replaced in order to use that server. The
  // time is multiplied by the number of its recent lags.
  Duration lag_penalty = std::chrono::seconds(2);
  // How long to wait for a writer to close the chunk with its next batch, before a recovery seals
  // it.
  Duration close_timeout = std::chrono::seconds(5);
  // A chunk is replaced if one of its members is down for this long, which is more than a restart
  // takes. A new chunk with two replicas is then better than the old one with a missing third: once
  // sealed, the old one can be re-replicated.
  Duration gone_after = std::chrono::seconds(60);
};

}  // namespace appendfs
