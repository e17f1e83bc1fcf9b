#include "common/util/append_tally.h"

#include <algorithm>
#include <tuple>

namespace appendfs {

void AppendTally::Add(const Row& row) {
  if (row.bytes == 0 || (row.file == 0 && row.writer == 0)) return;
  bytes_[{row.file, row.writer}] += row.bytes;
  if (bytes_.size() > kMaxRows) Shrink(kMaxRows / 8);
}

void AppendTally::Shrink(size_t count) {
  const auto take_small_rows = [&](bool has_file, bool has_writer) {
    std::vector<Row> rows = Rows();
    std::erase_if(rows, [&](const Row& row) {
      return (row.file != 0) != has_file || (row.writer != 0) != has_writer;
    });
    const auto kept = rows.begin() + static_cast<ptrdiff_t>(std::min(count, rows.size()));
    // The ids break ties, so that the result does not depend on the order of the hash table.
    std::nth_element(rows.begin(), kept, rows.end(), [](const Row& a, const Row& b) {
      return std::tie(a.bytes, a.file, a.writer) > std::tie(b.bytes, b.file, b.writer);
    });
    rows.erase(rows.begin(), kept);
    for (const Row& row : rows) bytes_.erase(std::pair(row.file, row.writer));
    return rows;
  };
  for (const Row& row : take_small_rows(/*has_file=*/true, /*has_writer=*/true)) {
    bytes_[{row.file, 0}] += row.bytes;
    bytes_[{0, row.writer}] += row.bytes;
  }
  take_small_rows(/*has_file=*/true, /*has_writer=*/false);
  take_small_rows(/*has_file=*/false, /*has_writer=*/true);
}

std::vector<AppendTally::Row> AppendTally::Rows() const {
  std::vector<Row> rows;
  rows.reserve(bytes_.size());
  for (const auto& [key, bytes] : bytes_) rows.push_back({key.first, key.second, bytes});
  return rows;
}

}  // namespace appendfs
