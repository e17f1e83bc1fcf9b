#pragma once

#include <cstdint>
#include <string_view>

#include "common/status.h"
#include "common/str_cat.h"

namespace appendfs {

// Returns the error for a master that comes back after it was declared lost, and finds that a
// chunkserver follows masters of a higher generation.
inline absl::Status SupersededError(std::string_view server, uint64_t theirs, uint64_t ours) {
  return MakeError(v1::STALE_COMMAND,
                   StrCat("chunkserver ", server,
                          " follows masters that have permanently replaced this one (generation ",
                          theirs, ", here ", ours,
                          "): this master was declared lost; if 'appendfs admin masters' shows a "
                          "leader, move this master's data directory aside and start it with "
                          "--join"));
}

}  // namespace appendfs
