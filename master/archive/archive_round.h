#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "master/archive/catalogue_round.h"
#include "master/archive/upload_job.h"

namespace appendfs {

// The work of one period: a CatalogueRound, with an UploadJob between its snapshot and its upload.
// The catalogue is written even if some uploads have failed. A round needs nothing from the
// previous one, so any leader can run the next.
struct ArchiveRound {
  // The last round with all uploads.
  struct LastComplete {
    uint64_t began_ns = 0;
    uint64_t removals = 0;  // CountArchivedRemovals of its tables
  };
  struct Result {
    bool is_complete = true;
    absl::Status problem;  // why an upload has failed, if one has
    CatalogueRound::Result catalogue;
    uint64_t data_ns = 0;  // as in ArchiveStatus
    LastComplete last_complete;
  };
  // Blocks. Returns the errors of `PrefixOwner`.
  absl::StatusOr<Result> Run() const;

  ArchiveJobContext context;
  Duration keep{};  // see ObsoleteCatalogues
  bool take_over = false;
  LastComplete last_complete;           // lets an incomplete round keep that round's promise
  Duration deadline = Duration::max();  // this and the next are as in UploadJob
  UploadJob::OnProgress on_progress = [](uint64_t, uint64_t) {};
  std::function<bool(const std::vector<Catalogue>&)> on_listed;  // as in CatalogueRound
};

}  // namespace appendfs
