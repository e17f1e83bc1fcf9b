#pragma once

#include "master/archive/catalogue_codec.h"

namespace appendfs {

// Writes a line of JSON for each path whose file has objects, in the order of the inodes:
//
//   {"path":"/web/access.log","inode":17,"bytes":4096,"objects":["data/...zst","data/...zst"]}
//
// The keys are relative to the cluster's directory. Decompressed in that order, the objects give
// the first `bytes` bytes of the file. The list lets an operator rebuild a file without AppendFS,
// which never reads it. Bytes of a path that are not UTF-8 are replaced.
absl::Status WriteNameList(const KeyValueReader& tables, const ByteSink& sink);

}  // namespace appendfs
