#include "tests/sim/fixed_addresses.h"

#include <sys/mman.h>
#include <sys/single_threaded.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <new>

#include "absl/container/internal/raw_hash_set.h"
#include "absl/hash/internal/hash.h"

// Abseil seeds its hash with the address of this variable, and meson.build makes the linker place
// its section at a fixed address. This definition overrides the one in the Abseil library.
namespace absl {
ABSL_NAMESPACE_BEGIN
namespace hash_internal {
[[gnu::section(".appendfs_hash_seed"), gnu::used]] const void* const MixingHashState::kSeed =
    nullptr;
}  // namespace hash_internal

// Abseil also randomizes the insertion position by address. Disable that.
namespace container_internal {
bool ShouldInsertBackwards(size_t, const ctrl_t*) { return false; }
}  // namespace container_internal
ABSL_NAMESPACE_END
}  // namespace absl

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)

namespace appendfs::sim {
bool FixAddresses() { return true; }
}  // namespace appendfs::sim

#else

namespace appendfs::sim {
namespace {

// Each size class has its own part of the address space. A table mixes the number of its first page
// into its hashes, and uses as many low bits as its capacity has. Blocks therefore start only in
// pages that have at least that many trailing zero bits in their number.
constexpr uintptr_t kBase = 0x2000'0000'0000;
constexpr uintptr_t kPartBytes = 1ull << 39;
constexpr size_t kPageBytes = 4096;
constexpr size_t kSmallest = 16, kLargestStepped = 1024, kLargest = 128 << 20;
constexpr size_t kSteps = kLargestStepped / kSmallest;
constexpr size_t kParts = kSteps + 2 + 15;
// A table entry takes at least nine bytes.
constexpr uintptr_t kPageStride = kPageBytes * (kPageBytes / 16);

struct Part {
  void* freed = nullptr;  // head of the free list
  uintptr_t next = 0, end = 0;
  uintptr_t run = 0;  // offset of the next page, or of the next block if blocks are larger
};

Part parts[kParts];
bool fixed = false;
std::atomic_flag busy = ATOMIC_FLAG_INIT;

// The atomic exchange is most of the cost of an allocation, and one thread does not need it.
void Lock() {
  while (!__libc_single_threaded && busy.test_and_set(std::memory_order_acquire)) {
  }
}

size_t PartOf(size_t bytes) {
  if (bytes <= kLargestStepped) return bytes == 0 ? 0 : (bytes - 1) / kSmallest;
  return kSteps + static_cast<size_t>(std::bit_width(bytes - 1)) - 11;
}

size_t BytesOf(size_t part) {
  return part < kSteps ? (part + 1) * kSmallest : size_t{2048} << (part - kSteps);
}

uintptr_t StrideOf(size_t bytes) {
  return bytes <= kPageBytes ? kPageStride : std::min<uintptr_t>(bytes * 512, kLargest);
}

void* Take(size_t number) {
  Part& part = parts[number];
  if (part.freed != nullptr) {
    void* block = part.freed;
    part.freed = *static_cast<void**>(block);
    return block;
  }
  const size_t bytes = BytesOf(number);
  if (part.next + bytes > part.end) {
    if (part.run + StrideOf(bytes) > kPartBytes) return nullptr;
    part.next = kBase + number * kPartBytes + part.run;
    part.end = part.next + std::max(bytes, kPageBytes);
    part.run += StrideOf(bytes);
  }
  const uintptr_t block = part.next;
  part.next += bytes;
  return reinterpret_cast<void*>(block);
}

void* Allocate(size_t bytes) {
  if (fixed && bytes <= kLargest) {
    Lock();
    void* block = Take(PartOf(bytes));
    busy.clear(std::memory_order_release);
    if (block != nullptr) return block;
  }
  void* block = std::malloc(std::max<size_t>(bytes, 1));
  if (block == nullptr) throw std::bad_alloc();
  return block;
}

void Free(void* block) {
  const uintptr_t at = reinterpret_cast<uintptr_t>(block) - kBase;
  if (at >= kParts * kPartBytes) return std::free(block);
  Lock();
  Part& part = parts[at / kPartBytes];
  *static_cast<void**>(block) = part.freed;
  part.freed = block;
  busy.clear(std::memory_order_release);
}

}  // namespace

bool FixAddresses() {
  void* base = reinterpret_cast<void*>(kBase);
  constexpr int kFlags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_FIXED_NOREPLACE;
  if (mmap(base, kParts * kPartBytes, PROT_READ | PROT_WRITE, kFlags, -1, 0) != base) return false;
  // Only a few of the many pages are touched, so huge pages would waste memory.
  if (madvise(base, kParts * kPartBytes, MADV_NOHUGEPAGE) != 0) return false;
  fixed = true;
  return true;
}

}  // namespace appendfs::sim

void* operator new(size_t bytes) { return appendfs::sim::Allocate(bytes); }
void operator delete(void* block) noexcept { appendfs::sim::Free(block); }
void operator delete(void* block, size_t) noexcept { appendfs::sim::Free(block); }

#endif
