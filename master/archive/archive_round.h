#pragma once

#include <cstdint>
#include <optional>

#include "master/archive/catalogue_round.h"
#include "master/archive/sweep_job.h"
#include "master/archive/upload_job.h"

namespace appendfs {

// The work of one period: an UploadJob, and then a CatalogueRound. The catalogue is written even if
// some uploads have failed. It keeps no state, so any leader can run the next round.
struct ArchiveRound {
  struct Result {
    UploadJob::Result uploads{.is_complete = true};
    CatalogueRound::Result catalogue;
    uint64_t data_ns = 0;                  // as in ArchiveStatus
    std::optional<SweepJob::Audit> audit;  // set if the bucket may have lost objects
  };
  // Blocks. Returns the errors of `PrefixOwner`.
  absl::StatusOr<Result> Run() const;

  ArchiveJobContext context;
  Duration keep{};  // see ObsoleteCatalogues
  bool take_over = false;
  Duration deadline = Duration::max();  // this and the next are as in UploadJob
  UploadJob::OnProgress on_progress = [](uint64_t, uint64_t) {};
};

}  // namespace appendfs
