#include "master/archive/archive_keys.h"

#include <algorithm>
#include <charconv>
#include <chrono>

#include "absl/strings/escaping.h"
#include "absl/strings/str_format.h"
#include "common/security/secrets.h"
#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs {
namespace {

constexpr size_t kKeyDigits = 16;
constexpr Duration kKeepAllCatalogues = std::chrono::hours(2);
constexpr uint64_t kDayNs = Duration(std::chrono::hours(24)).count();

// Parses numbers that are joined by hyphens. Returns nothing unless there are exactly `count`.
std::vector<uint64_t> ParseKeyNumbers(std::string_view name, size_t count) {
  if (name.size() != count * (kKeyDigits + 1) - 1) return {};
  std::vector<uint64_t> numbers(count);
  for (size_t i = 0; i < count; ++i) {
    const char* const begin = name.data() + i * (kKeyDigits + 1);
    const char* const end = begin + kKeyDigits;
    if (std::from_chars(begin, end, numbers[i], 16).ptr != end || (i + 1 < count && *end != '-'))
      return {};
  }
  return numbers;
}

}  // namespace

std::string RandomKeyPart() { return absl::BytesToHexString(RandomBytes(kKeyDigits / 2)); }

std::string CatalogueDirectory(std::string_view cluster) { return StrCat(cluster, "/catalogues/"); }

std::string NewCatalogueKey(std::string_view cluster, const Catalogue& catalogue) {
  return StrCat(CatalogueDirectory(cluster),
                absl::StrFormat("%016x-%016x-%016x-", catalogue.made_ns, catalogue.generation,
                                catalogue.index),
                RandomKeyPart());
}

absl::StatusOr<std::vector<Catalogue>> ListCatalogues(Bucket& bucket, std::string_view cluster) {
  const std::string directory = CatalogueDirectory(cluster);
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Bucket::Object> objects, bucket.List(directory));
  std::vector<Catalogue> catalogues;
  for (const Bucket::Object& object : objects) {
    const std::vector<uint64_t> numbers = ParseKeyNumbers(object.key.substr(directory.size()), 4);
    if (!numbers.empty())
      catalogues.push_back({object.key, numbers[0], numbers[1], numbers[2], object.bytes});
  }
  std::ranges::sort(catalogues, {}, &Catalogue::key);
  return catalogues;
}

std::vector<Catalogue> ObsoleteCatalogues(const std::vector<Catalogue>& catalogues, uint64_t now_ns,
                                          Duration keep) {
  std::vector<Catalogue> obsolete;
  for (size_t i = 0; i + 1 < catalogues.size(); ++i) {
    // A catalogue ages from when it was superseded. Otherwise the first change after a quiet week
    // would remove the only catalogue from before that change.
    const Catalogue &one = catalogues[i], &next = catalogues[i + 1];
    const Duration age(now_ns - std::min(now_ns, next.made_ns));
    const bool is_last =
        one.made_ns / kDayNs != next.made_ns / kDayNs || one.generation != next.generation;
    if (age > kKeepAllCatalogues && (!is_last || age > keep)) obsolete.push_back(one);
  }
  return obsolete;
}

std::string NamesKey(std::string_view cluster, const Catalogue& catalogue) {
  return StrCat(cluster, "/names", catalogue.key.substr(catalogue.key.rfind('/')), ".zst");
}

absl::StatusOr<std::vector<std::string>> ListNames(Bucket& bucket, std::string_view cluster) {
  const std::string directory = StrCat(cluster, "/names/");
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Bucket::Object> objects, bucket.List(directory));
  std::vector<std::string> keys;
  for (const Bucket::Object& object : objects) {
    const std::string name = object.key.substr(directory.size());
    if (name.ends_with(".zst") && !ParseKeyNumbers(name.substr(0, name.rfind('.')), 4).empty())
      keys.push_back(object.key);
  }
  return keys;
}

uint64_t NewObjectId() { return ParseKeyNumbers(RandomKeyPart(), 1).front(); }

std::string DataDirectory(std::string_view cluster) { return StrCat(cluster, "/data/"); }

std::string ObjectKey(std::string_view cluster, const ObjectName& name) {
  return absl::StrFormat("%s%016x/%016x-%016x-%016x.zst", DataDirectory(cluster), name.inode,
                         name.offset, name.round, name.id);
}

std::string ObjectKey(std::string_view cluster, uint64_t inode, const v1::ArchiveObject& object) {
  return ObjectKey(cluster, {inode, object.offset(), object.round(), object.id()});
}

std::optional<ObjectName> ParseObjectKey(std::string_view cluster, std::string_view key) {
  std::string text(
      key.substr(std::min(key.size(), DataDirectory(cluster).size()), 4 * kKeyDigits + 3));
  std::ranges::replace(text, '/', '-');
  const std::vector<uint64_t> numbers = ParseKeyNumbers(text, 4);
  if (numbers.empty()) return std::nullopt;
  const ObjectName name{numbers[0], numbers[1], numbers[2], numbers[3]};
  return ObjectKey(cluster, name) == key ? std::optional(name) : std::nullopt;
}

std::string NewOwnerMark(uint64_t generation, uint64_t incarnation) {
  return absl::StrFormat("%016x-%016x-%s", generation, incarnation, RandomKeyPart());
}

std::string OwnerMarkKey(std::string_view cluster, std::string_view mark) {
  return StrCat(cluster, "/owners/", mark);
}

absl::StatusOr<std::vector<std::string>> ListOwnerMarks(Bucket& bucket, std::string_view cluster) {
  const std::string directory = OwnerMarkKey(cluster, "");
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Bucket::Object> objects, bucket.List(directory));
  std::vector<std::string> marks;
  for (const Bucket::Object& object : objects) {
    const std::string name = object.key.substr(directory.size());
    if (!ParseKeyNumbers(name, 3).empty()) marks.push_back(name);
  }
  return marks;
}

}  // namespace appendfs
