// The objects of one cluster in the bucket. Numbers are hexadecimal with 16 digits. Every key ends
// in a random part, so no key is ever written by two writers or with two contents.
//
//   PREFIX/CLUSTER/
//     catalogues/TIME-GENERATION-INDEX-RANDOM   a backup (master/storage/backup_file.h) in zstd
//     names/TIME-GENERATION-INDEX-RANDOM.zst    each path of that catalogue with its objects
//     data/INODE/OFFSET-ROUND-RANDOM.zst        a range of a file, in zstd
//     owners/GENERATION-INCARNATION-RANDOM      an owner mark; the content is for operators
//     checks/RANDOM/...                         temporary objects of `appendfs archive check`
//
// TIME is in nanoseconds since the Unix epoch, and INDEX is the last operation in the backup.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/clock.h"
#include "common/s3/bucket.h"
#include "proto/archive_object.pb.h"

namespace appendfs {

struct Catalogue {
  std::string key;
  uint64_t made_ns = 0, generation = 0, index = 0;
  uint64_t bytes = 0;
};

std::string RandomKeyPart();
std::string CatalogueDirectory(std::string_view cluster);
// Returns the key for a new catalogue with these numbers.
std::string NewCatalogueKey(std::string_view cluster, const Catalogue& catalogue);
// Returns the catalogues, oldest first. Objects with other names are left out.
absl::StatusOr<std::vector<Catalogue>> ListCatalogues(Bucket& bucket, std::string_view cluster);
// Returns those of `catalogues` (oldest first) that are no longer needed to restore any moment of
// the last two hours, or the end of any day within `keep`. Never includes the newest.
std::vector<Catalogue> ObsoleteCatalogues(const std::vector<Catalogue>& catalogues, uint64_t now_ns,
                                          Duration keep);

std::string NamesKey(std::string_view cluster, const Catalogue& catalogue);
// Returns the keys of the name lists. Objects with other names are left out.
absl::StatusOr<std::vector<std::string>> ListNames(Bucket& bucket, std::string_view cluster);

// The numbers in the key of a data object.
struct ObjectName {
  uint64_t inode = 0, offset = 0, round = 0, id = 0;
  bool operator==(const ObjectName&) const = default;
};
uint64_t NewObjectId();
std::string DataDirectory(std::string_view cluster);
std::string ObjectKey(std::string_view cluster, const ObjectName& name);
std::string ObjectKey(std::string_view cluster, uint64_t inode, const v1::ArchiveObject& object);
// Returns nullopt unless ObjectKey could have returned `key`.
std::optional<ObjectName> ParseObjectKey(std::string_view cluster, std::string_view key);

std::string NewOwnerMark(uint64_t generation, uint64_t incarnation);
std::string OwnerMarkKey(std::string_view cluster, std::string_view mark);
// Returns the names of the marks. Objects with other names are left out.
absl::StatusOr<std::vector<std::string>> ListOwnerMarks(Bucket& bucket, std::string_view cluster);

}  // namespace appendfs
