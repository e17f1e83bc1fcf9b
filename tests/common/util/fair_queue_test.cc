#include "common/util/fair_queue.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>
#include <vector>

#include "tests/common/test_seed.h"

namespace appendfs {
namespace {

using Queue = FairQueue<char, std::string>;

std::string Serve(Queue& queue) {
  std::string item = queue.At(queue.begin());
  queue.Erase(queue.begin());
  return item;
}

TEST(FairQueue, OneKey_KeepsItsOrder) {
  Queue queue;
  for (const char* item : {"a1", "a2", "a3"}) queue.Push('a', 10, item);
  EXPECT_EQ(Serve(queue), "a1");
  queue.Push('a', 1, "a4");
  for (const char* item : {"a2", "a3", "a4"}) EXPECT_EQ(Serve(queue), item);
  EXPECT_TRUE(queue.empty());
}

TEST(FairQueue, ALineBehindAFlood_IsServedNext) {
  Queue queue;
  for (int i = 0; i < 100; ++i) queue.Push('f', 1000, "flood");
  Serve(queue);
  for (int i = 0; i < 50; ++i) {
    queue.Push('l', 1, "line");
    EXPECT_EQ(Serve(queue), "line");
  }
}

TEST(FairQueue, KeyThatRequeuesImmediately_DoesNotStarveTheOthers) {
  Queue queue;
  for (int i = 0; i < 20; ++i) queue.Push('a', 10, "a");
  int served = 0;
  for (int i = 0; i < 40; ++i) {
    queue.Push('b', 10, "b");  // 'b' never has more than one item queued
    while (Serve(queue) != "b") ++served;
  }
  EXPECT_GE(served, 18);
}

TEST(FairQueue, RandomCosts_BackloggedKeysGetEqualShares) {
  std::mt19937 random(TestSeed());
  FairQueue<int, std::pair<int, int>> queue;
  constexpr int kKeys = 5, kLargest = 1000;
  std::map<int, int> pushed, next, served;
  std::map<std::pair<int, int>, int> costs;
  auto push = [&](int key) {
    const int cost = 1 + static_cast<int>(random() % kLargest);
    costs[{key, pushed[key]}] = cost;
    queue.Push(key, cost, {key, pushed[key]++});
  };
  for (int round = 0; round < 5000; ++round) {
    for (int key = 0; key < kKeys; ++key)
      while (pushed[key] - next[key] < 3) push(key);
    const auto [key, number] = queue.At(queue.begin());
    queue.Erase(queue.begin());
    ASSERT_EQ(number, next[key]++);
    served[key] += costs[{key, number}];
    for (const auto& [a, bytes_a] : served)
      for (const auto& [b, bytes_b] : served) ASSERT_LE(bytes_a - bytes_b, 2 * kLargest);
  }
}

}  // namespace
}  // namespace appendfs
