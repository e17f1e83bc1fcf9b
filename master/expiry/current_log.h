#pragma once

#include <cstdint>
#include <string>

#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// What expiry does with a file that is due. A quiet service still needs the name, owner and mode of
// its current log, so such a file loses only its contents (docs/design/expiry.md).
struct ExpiryTreatment {
  enum class Kind { kRemove, kRotateFirst, kKeep };
  Kind kind = Kind::kRemove;
  uint64_t rotation_rule_id = 0;  // for kRotateFirst
};

// Returns the treatment of the entry `name` of `directory`. `time_ns` is the expiry rule's clock.
absl::StatusOr<ExpiryTreatment> ChooseExpiryTreatment(const KeyValueReader& tables,
                                                      const v1::InodeRecord& directory,
                                                      const std::string& name,
                                                      const v1::InodeRecord& file,
                                                      uint64_t time_ns);

}  // namespace appendfs
