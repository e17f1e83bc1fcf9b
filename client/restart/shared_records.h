#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/functional/function_ref.h"
#include "absl/synchronization/mutex.h"
#include "absl/types/span.h"
#include "client/restart/record_kind.h"
#include "common/status.h"

namespace appendfs {

// An ordered key-value store in memory that outlives the process. The process may be killed at any
// instruction: each Put and Erase has then either happened completely or not at all. One process
// uses the memory at a time. Thread-safe.
//
// All fields are 64-bit numbers in the host's byte order, and there are no pointers:
//
//   memory:  magic | version | end of the last block | padding to 64 bytes | block | block | ...
//   block:   serial | size | kind | id | part | number count | byte count | 0 | numbers | bytes
//
// A block's size is a power of two and never changes. A block is free while its serial is 0, so the
// store of the serial publishes a record. A new value is published before the old one is freed; if
// both exist, the higher serial is valid. The index and the free lists are rebuilt by Open.
class SharedRecords {
 public:
  // Open marks new memory with this version, and accepts every lower one. Release 0.6.0 marks its
  // memory with 1 to 4 and accepts up to 5. All have the same layout.
  static constexpr uint64_t kVersion = 5;

  struct Key {
    RecordKind kind{};
    uint64_t id = 0, part = 0;
    auto operator<=>(const Key&) const = default;
  };
  struct Record {
    Key key;
    std::vector<uint64_t> numbers;
    std::string bytes;

    // Returns 0 for a number that the record's writer did not know yet.
    uint64_t number(size_t index) const { return index < numbers.size() ? numbers[index] : 0; }
  };
  using Numbers = absl::Span<const uint64_t>;

  // `memory` is aligned to 8 bytes, and is either zeroed or was used by an earlier SharedRecords.
  // Returns VERSION_MISMATCH or INVALID, without changing the memory, if it cannot be read.
  static absl::StatusOr<std::unique_ptr<SharedRecords>> Open(std::span<char> memory);

  void Put(Key key, Numbers numbers, std::string_view bytes = {});
  // Adds a record and returns its bytes, which the caller may overwrite until it erases the record.
  // Only the first kZeroedBytes are initialized.
  std::span<char> Reserve(Key key, size_t bytes);
  static constexpr size_t kZeroedBytes = 64;

  void Erase(Key key) { EraseRange(key, key); }
  // Erases the records from `first` to `last`, inclusive, in that order.
  void EraseRange(Key first, Key last);

  std::optional<Record> Get(Key key) const;
  // Return the records of a kind, or those with one id, in key order.
  std::vector<Record> List(RecordKind kind) const;
  std::vector<Record> List(RecordKind kind, uint64_t id) const;
  // Visits the records from `first` to `last` without copying. `visit` must not call this object.
  using Visit = absl::FunctionRef<void(Key, Numbers, std::string_view)>;
  void Scan(Key first, Key last, Visit visit) const;

  uint64_t GetCounter(Counter counter) const;
  // Adds one to the counter and returns the result.
  uint64_t Increment(Counter counter);

  // For tests: `hook` runs after each store to the memory.
  void SetStoreHook(std::function<void()> hook) { after_store_ = std::move(hook); }

 private:
  struct Header;
  struct Block;

  explicit SharedRecords(std::span<char> memory) : memory_(memory) {}
  Header& header() const;
  absl::Status Load() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Adds a record with room for `byte_count` bytes that begin with `bytes`.
  Block& Write(Key key, Numbers numbers, std::string_view bytes, size_t byte_count)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  Block& Allocate(uint64_t bytes) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Index(Block& block) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Free(Block& block) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Stores a field that other stores must not be reordered around.
  void Publish(uint64_t& field, uint64_t value) const;
  std::vector<Record> Copy(Key first, Key last) const;

  const std::span<char> memory_;
  std::function<void()> after_store_;

  mutable absl::Mutex mutex_;
  // Each write of a program adds a key, and a B-tree needs no allocation for most of them.
  absl::btree_map<Key, Block*> index_ ABSL_GUARDED_BY(mutex_);
  std::array<std::vector<Block*>, 64> free_
      ABSL_GUARDED_BY(mutex_);  // by the logarithm of the size
  uint64_t last_serial_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace appendfs
