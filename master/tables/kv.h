#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "common/status.h"

namespace appendfs {

// The master's tables, each of which is a RocksDB column family. layout.h describes their keys and
// values.
enum class Table {
  kInodes,
  kDentries,
  kChunks,
  kHandles,
  kOrphans,
  kGarbage,
  kSessions,
  kServers,
  kResults,  // (client, sequence) → MetaResult
  kMeta,
  kXattrs,
  kTrash,       // (expiry time, inode) → TrashRecord
  kQuotas,      // quota → QuotaRecord
  kQuotaWalks,  // (quota, directory) → name of the last entry charged to the quota
};
inline constexpr int kTableCount = 14;

// A consistent view of the tables. The only error is INPUT_OUTPUT; a missing key is not an error.
class KeyValueReader {
 public:
  virtual ~KeyValueReader() = default;
  virtual absl::StatusOr<std::optional<std::string>> Get(Table table,
                                                         std::string_view key) const = 0;
  // Calls `visit` for every pair with a key that starts with `prefix` and is at least `from`, in
  // ascending byte order, until `visit` returns false.
  virtual absl::Status Scan(
      Table table, std::string_view prefix, std::string_view from,
      const std::function<bool(std::string_view key, std::string_view value)>& visit) const = 0;
  // Returns the first damage that a read or the background check has found in the stored tables,
  // or OK. Never blocks. Views with uncommitted changes do not report it.
  virtual absl::Status FoundDamage() const { return absl::OkStatus(); }
};

// A view of the tables with uncommitted changes, which its own reads see. The changes reach the
// tables atomically.
class KeyValueTransaction : public KeyValueReader {
 public:
  virtual void Put(Table table, std::string_view key, std::string_view value) = 0;
  virtual void Delete(Table table, std::string_view key) = 0;
};

}  // namespace appendfs
