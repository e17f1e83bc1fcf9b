#include "tests/fuzz/fuzz_target.h"

#include <algorithm>

#include "common/str_cat.h"
#include "common/util/byte_codec.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr uint8_t kNoRepair = 1;

}  // namespace

std::vector<FuzzTarget::Seed> FuzzTarget::Seeds() const {
  std::vector<Seed> seeds;
  for (size_t i = 0; i < parsers.size(); ++i) {
    const FuzzedParser& parser = parsers[i];
    int number = 0;
    for (const std::string& bytes : parser.seeds()) {
      const std::string seed = StrCat(parser.name, "-", ++number);
      seeds.push_back({seed, static_cast<char>(i << 1) + bytes});
      if (parser.repair != nullptr)
        seeds.push_back({seed + "-unrepaired", static_cast<char>(i << 1 | kNoRepair) + bytes});
    }
  }
  return seeds;
}

bool FuzzTarget::Run(std::string_view input) const {
  if (input.empty()) return false;
  const auto selector = static_cast<uint8_t>(input[0]);
  const FuzzedParser& parser = parsers[(selector >> 1) % parsers.size()];
  std::string bytes(input.substr(1));
  if (parser.repair != nullptr && (selector & kNoRepair) == 0) parser.repair(bytes);
  // Copy to an exact-size buffer: a string has unused capacity, where ASan would miss an overrun.
  const std::vector<char> exact(bytes.begin(), bytes.end());
  return parser.parse({exact.data(), exact.size()});
}

const std::vector<FuzzTarget>& AllFuzzTargets() {
  static const std::vector<FuzzTarget> targets = {
      LinkFrameTarget(), JournalTarget(), SidecarTarget(), SeekTableTarget(),
      WordTableTarget(), SpoolTarget(),   BackupTarget(),  JoinTokenTarget(),
      ConfigTarget(),    BucketTarget(),  SearchTarget(),  SearchPlanTarget()};
  return targets;
}

uint32_t LoadU32(std::string_view bytes, size_t at) {
  return ByteReader(bytes.substr(std::min(at, bytes.size()))).U32();
}

void StoreU32(std::string& bytes, size_t at, uint32_t value) {
  if (at > bytes.size() || bytes.size() - at < sizeof value) return;
  for (size_t i = 0; i < sizeof value; ++i) bytes[at + i] = static_cast<char>(value >> (8 * i));
}

uint32_t Crc32cOfRange(std::string_view bytes, size_t at, size_t length) {
  return Crc32c(bytes.substr(std::min(at, bytes.size()), length));
}

}  // namespace appendfs
