#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <string>

namespace appendfs {

// Returns the seed for the running test, and prints it. It is 1 unless APPENDFS_TEST_SEED is set,
// so that `./dev test` repeats. `./dev test --long` sets a fresh one.
inline uint32_t TestSeed() {
  const testing::TestInfo& test = *testing::UnitTest::GetInstance()->current_test_info();
  EXPECT_NE((std::string(test.test_suite_name()) + test.name()).find("Random"), std::string::npos)
      << "only tests with Random in their name get fresh seeds; rename this test";
  const char* chosen = std::getenv("APPENDFS_TEST_SEED");
  const auto seed = static_cast<uint32_t>(chosen ? std::strtoull(chosen, nullptr, 10) : 1);
  std::cout << "APPENDFS_TEST_SEED=" << seed << std::endl;
  return seed;
}

}  // namespace appendfs
