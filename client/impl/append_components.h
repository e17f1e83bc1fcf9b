#pragma once

#include <cstdint>
#include <memory>
#include <random>
#include <string>

#include "client/append/appender_registry.h"
#include "client/appendfs.h"
#include "client/restart/restart_journal.h"

namespace appendfs {

// The parts of a client with a spool that take records without the cluster. Implemented by
// ClientComponents and by the simulator. Thread-safe.
class AppendComponents {
 public:
  virtual ~AppendComponents() = default;

  virtual const ClientOptions& options() const = 0;
  virtual const Clock& clock() const = 0;
  virtual RestartJournal* journal() const = 0;  // may be null
  virtual const AppenderRegistry& appender_registry() const = 0;
  virtual uint64_t max_record_bytes() const = 0;
  virtual Session& session() = 0;
  virtual InodeId first_provisional_inode() const = 0;
  // Returns the appender of a provisional inode, which only writes to the spool. `path` labels its
  // records.
  virtual std::shared_ptr<Appender> ProvisionalAppender(InodeId inode, std::string path) = 0;
  // Returns an id for a pending path; see v1::PathClaim.
  virtual uint64_t RandomPathId() {
    std::random_device random;
    return uint64_t{random()} << 32 | random();
  }
};

}  // namespace appendfs
