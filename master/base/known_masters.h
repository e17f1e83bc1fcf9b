#pragma once

#include <string>
#include <vector>

#include "common/status.h"
#include "common/str_cat.h"
#include "common/version.h"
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

// Returns VERSION_MISMATCH, with the master's address and the remedy, if a reachable master runs a
// different release.
inline absl::Status CheckNoneRunsAnotherRelease(const KnownMasters& masters) {
  const v1::ListMastersResponse list = masters.List();
  for (const v1::MasterState& master : list.masters())
    if (master.reachable() && master.program_version() != ProgramVersion())
      return MakeError(
          v1::VERSION_MISMATCH,
          StrCat("master ", master.member().address(), " runs AppendFS ", master.program_version(),
                 ", but this master runs ", ProgramVersion(), ": upgrade all masters first"));
  return absl::OkStatus();
}

// Checks that an operation unknown to older releases may be logged, which is safe only if no older
// master could have to apply it. Returns VERSION_MISMATCH if a master runs a different release, and
// NOT_READY if a master is unreachable.
inline absl::Status CheckAllRunThisRelease(const KnownMasters& masters) {
  const v1::ListMastersResponse list = masters.List();
  for (const v1::MasterState& master : list.masters())
    if (!master.reachable())
      return MakeError(v1::NOT_READY,
                       StrCat("master ", master.member().address(),
                              " is unreachable, and this change needs all masters: start it, or "
                              "remove it with 'appendfs admin masters remove'"));
  return CheckNoneRunsAnotherRelease(masters);
}

// Returns an error unless all masters support `protocol`. Call it before the first use of a feature
// that raises the format of the tables: an older follower would apply the change, and could then
// never lead or restart.
inline absl::Status CheckAllSupport(const KnownMasters& masters, uint32_t protocol,
                                    std::string_view feature) {
  APPENDFS_RETURN_IF_ERROR(CheckAllRunThisRelease(masters));
  const v1::ListMastersResponse list = masters.List();
  for (const v1::MasterState& master : list.masters())
    if (master.protocol() < protocol)
      return MakeError(v1::VERSION_MISMATCH,
                       StrCat("master ", master.member().address(), " does not support ", feature,
                              ": upgrade all masters first"));
  return absl::OkStatus();
}

}  // namespace appendfs
