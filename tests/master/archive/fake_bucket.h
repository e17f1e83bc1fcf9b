#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "common/s3/bucket.h"

namespace appendfs {

// A bucket in memory that lists in reverse order. `before` runs ahead of each request.
struct FakeBucket final : Bucket {
  enum class Fault { kNone, kRefuse, kLoseResponse };

  std::string location() const override { return "fake"; }
  absl::Status Put(const std::string& key, std::string_view bytes) override {
    return Run([&] { EXPECT_TRUE(objects.emplace(key, bytes).second) << "written twice"; });
  }
  absl::StatusOr<std::string> Get(const std::string& key) override {
    APPENDFS_RETURN_IF_ERROR(Run([] {}));
    if (!objects.contains(key)) return MakeError(v1::NO_ENTRY, key);
    return objects[key];
  }
  absl::StatusOr<std::vector<Object>> List(const std::string& directory) override {
    APPENDFS_RETURN_IF_ERROR(Run([] {}));
    std::vector<Object> listed;
    for (const auto& [key, bytes] : objects) {
      if (!key.starts_with(directory)) continue;
      const size_t slash = key.find('/', directory.size());
      const std::string entry = slash == key.npos ? key : key.substr(0, slash + 1);
      if (listed.empty() || listed.back().key != entry) listed.push_back({entry, bytes.size()});
    }
    std::ranges::reverse(listed);
    return listed;
  }
  absl::Status Delete(const std::string& key) override {
    return Run([&] { objects.erase(key); });
  }
  absl::Status Run(const std::function<void()>& change) {
    const Fault fault = before();
    if (fault != Fault::kRefuse) change();
    return fault == Fault::kNone ? absl::OkStatus() : MakeError(v1::UNREACHABLE, "fault");
  }

  std::map<std::string, std::string> objects;
  std::function<Fault()> before = [] { return Fault::kNone; };
};

}  // namespace appendfs
