#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace appendfs {

// One parser under test.
struct FuzzedParser {
  std::string_view name;
  // Returns valid inputs, produced by the product's own writers where possible.
  std::vector<std::string> (*seeds)();
  // Parses any bytes and CHECKs the properties of the result. Returns whether they were accepted.
  bool (*parse)(std::string_view bytes);
  // Fixes the checksums, so that mutated inputs reach the code after the checks. May be null.
  void (*repair)(std::string& bytes) = nullptr;
};

// Related parsers that share one libFuzzer run and one corpus. The first byte of an input is a
// selector: its lowest bit turns the repair of checksums off, and the others choose the parser.
struct FuzzTarget {
  struct Seed {
    std::string name;  // usable as a file name
    std::string input;
  };

  std::vector<Seed> Seeds() const;
  // Returns whether the parser accepted the input.
  bool Run(std::string_view input) const;

  std::string_view name;
  std::vector<FuzzedParser> parsers;
};

const std::vector<FuzzTarget>& AllFuzzTargets();

// Each target is defined in the source file of the same name.
FuzzTarget BackupTarget();
FuzzTarget BucketTarget();
FuzzTarget ConfigTarget();
FuzzTarget JoinTokenTarget();
FuzzTarget JournalTarget();
FuzzTarget LinkFrameTarget();
FuzzTarget SearchPlanTarget();
FuzzTarget SearchTarget();
FuzzTarget SeekTableTarget();
FuzzTarget SidecarTarget();
FuzzTarget SpoolTarget();
FuzzTarget WordTableTarget();

// Little-endian fields, for repairs. A field that does not fit reads as 0 and is not written.
uint32_t LoadU32(std::string_view bytes, size_t at);
void StoreU32(std::string& bytes, size_t at, uint32_t value);
// CRC32C of the part of the range that exists.
uint32_t Crc32cOfRange(std::string_view bytes, size_t at, size_t length);

}  // namespace appendfs
