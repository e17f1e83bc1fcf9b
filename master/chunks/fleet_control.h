#pragma once

#include <string>

#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "common/status.h"
#include "proto/fleet.pb.h"

namespace appendfs {

// What operators do with the servers of the cluster (proto/fleet.proto says
// what each call means). `host` asked, says the log. Thread-safe; `done` runs
// once, on a thread of the manager. Errors: NO_ENTRY (no such server),
// NOT_PERMITTED (as things stand), NOT_READY (safe mode), of the log.
class FleetControl {
 public:
  template <class Response>
  using Done = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;

  virtual ~FleetControl() = default;

  virtual void Drain(const v1::DrainRequest& request, std::string host,
                     Done<v1::DrainResponse> done) = 0;
  virtual void ForgetServer(const v1::ForgetServerRequest& request, std::string host,
                            Done<v1::ForgetServerResponse> done) = 0;
  virtual void Maintain(const v1::MaintainRequest& request, std::string host,
                        Done<v1::MaintainResponse> done) = 0;
  virtual void Balance(const v1::BalanceRequest& request, std::string host,
                       Done<v1::BalanceResponse> done) = 0;
  virtual void Repair(const v1::RepairRequest& request, std::string host,
                      Done<v1::RepairResponse> done) = 0;
  virtual v1::SafeModeResponse SafeMode(const v1::SafeModeRequest& request, std::string host) = 0;
  // What a lost server held is copied after this. Zero: as the master was started.
  virtual void SetRepairAfter(Duration grace) = 0;
  // The parts of chunks that are merged from now on stay for so long.
  virtual void SetKeepMerged(Duration keep) = 0;
  // How long replicas are kept whose chunk the metadata does not know.
  virtual void SetQuarantine(Duration /*period*/) {}
};

}  // namespace appendfs
