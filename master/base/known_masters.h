#pragma once

#include <string>
#include <vector>

#include "proto/masters.pb.h"

namespace appendfs {

// This master's view of the cluster's masters. Thread-safe; never blocks.
class KnownMasters {
 public:
  virtual ~KnownMasters() = default;
  // Returns the state of all masters. The list is empty on a standalone master.
  virtual v1::ListMastersResponse List() const = 0;
  // Returns the masters' advertised addresses. A standalone master returns its own address once it
  // listens.
  virtual std::vector<std::string> Addresses() const { return {}; }

  // Returns the view of a master that has always been standalone.
  static const KnownMasters& Standalone() {
    struct NoPeers final : KnownMasters {
      v1::ListMastersResponse List() const override { return {}; }
    };
    static const NoPeers no_peers;
    return no_peers;
  }
};

}  // namespace appendfs
