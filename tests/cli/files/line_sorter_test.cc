#include "cli/files/line_sorter.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <map>
#include <random>
#include <string>
#include <utility>

#include "tests/common/test_seed.h"

namespace appendfs::cli {
namespace {

TEST(LineSorterTest, RandomPushesAndPops_AcrossTemporaryFiles_AreSortedStably) {
  std::mt19937_64 random(TestSeed());
  LineSorter sorter(/*max_bytes=*/20'000);
  std::multimap<std::pair<uint64_t, size_t>, std::string> expected;
  for (int step = 0; step < 20'000 || !expected.empty(); ++step) {
    if (step < 20'000 && (expected.empty() || random() % 3 != 0)) {
      LineSorter::Line line{{.time = {.written_ms = random() % 500}, .input = random() % 3},
                            std::to_string(step) + std::string(random() % 100, 'x')};
      expected.emplace(std::pair(line.header.time.written_ms, line.header.input), line.bytes);
      ASSERT_TRUE(sorter.Push(std::move(line)).ok());
      continue;
    }
    ASSERT_EQ(sorter.top().bytes, expected.extract(expected.begin()).mapped());
    ASSERT_TRUE(sorter.Pop().ok());
  }
  EXPECT_TRUE(sorter.empty());
}

TEST(LineSorterTest, MissingDirectory_IsNamedWithTheRemedy) {
  const std::string before = std::getenv("TMPDIR") == nullptr ? "" : std::getenv("TMPDIR");
  setenv("TMPDIR", "/no/such/directory", 1);
  const absl::Status pushed = LineSorter(/*max_bytes=*/1).Push({.bytes = "line"});
  before.empty() ? unsetenv("TMPDIR") : setenv("TMPDIR", before.c_str(), 1);
  EXPECT_EQ(pushed.message(),
            "cannot sort lines in a temporary file in /no/such/directory: No such file or "
            "directory; set TMPDIR to a directory with free space");
}

}  // namespace
}  // namespace appendfs::cli
