#pragma once

#include <ostream>
#include <string>

#include "common/s3/bucket.h"
#include "master/archive/archive_restore.h"

namespace appendfs {

// Copies the file or the directory tree at `path` in a catalogue to the local path `target`, which
// must not exist. It needs no cluster, only reads from the bucket, and verifies every byte. Prints
// each file that is incomplete, and returns false if there is one.
absl::StatusOr<bool> ExtractFromArchive(Bucket& bucket, const DownloadedCatalogue& catalogue,
                                        const std::string& path, const std::string& target,
                                        std::ostream& out);

}  // namespace appendfs
