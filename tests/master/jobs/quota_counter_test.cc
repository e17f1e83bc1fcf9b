// Tests that existing files are charged to a new quota, step by step.

#include "master/jobs/quota_counter.h"

#include <gmock/gmock.h>

#include "master/state/directory_policy.h"
#include "tests/master/jobs/job_fixture.h"

namespace appendfs {
namespace {

using ::testing::SizeIs;

// Records the key at which each counting step starts.
class RecordingLog final : public MetaLog {
 public:
  explicit RecordingLog(MetaLog& log) : log_(log) {}
  void Propose(v1::MetaOp op, Done done) override {
    if (op.has_count_quotas()) begun.push_back(op.count_quotas().from());
    log_.Propose(std::move(op), std::move(done));
  }
  std::unique_ptr<KeyValueReader> Snapshot() const override { return log_.Snapshot(); }

  std::vector<std::string> begun;

 private:
  MetaLog& log_;
};

class QuotaCounterTest : public JobFixture {
 protected:
  QuotaCounterTest() { StartJob(counter_, log_); }

  uint64_t MakeDirectory(uint64_t parent, const std::string& name) {
    v1::MetaOp op = MakeFileOp(client_, ++sequence_, name);
    op.mutable_make_node()->set_parent(parent);
    op.mutable_make_node()->set_type(v1::DIRECTORY);
    return ProposeAndWait(*opened_.log, op)->make_node().entry().attributes().inode();
  }
  // Creates a directory that has one subdirectory.
  uint64_t MakeFull(uint64_t parent, const std::string& name) {
    const uint64_t directory = MakeDirectory(parent, name);
    MakeDirectory(directory, "below");
    return directory;
  }
  void Limit(uint64_t directory) {
    v1::MetaOp op;
    op.mutable_set_quota()->set_inode(directory);
    op.mutable_set_quota()->set_max_files(1000);
    EXPECT_FALSE(ProposeAndWait(*opened_.log, op)->has_error());
  }
  bool IsCounting() { return IsCountingAny(*opened_.log->Snapshot()).value(); }
  void Count() {
    for (int i = 0; i < 100 && IsCounting(); ++i) Step();
    EXPECT_FALSE(IsCounting());
  }

  RecordingLog log_{*opened_.log};
  QuotaCounter counter_{log_};
  const uint64_t client_ = OpenSession(*opened_.log);
  uint64_t sequence_ = 0;
};

// Finished walks are deleted, and scanning over their tombstones is slow until compaction.
TEST_F(QuotaCounterTest, Steps_PassOverNothingTwice) {
  const uint64_t web = MakeDirectory(1, "web");
  for (const char* name : {"a", "b", "c"}) MakeFull(web, name);
  Limit(web);
  Count();
  EXPECT_THAT(log_.begun, SizeIs(4));
  for (size_t i = 0; i < log_.begun.size(); ++i)
    EXPECT_GT(log_.begun[i], i == 0 ? "" : log_.begun[i - 1]);
}

TEST_F(QuotaCounterTest, WhatComesUnderAnOlderQuota_IsCountedToo) {
  const uint64_t first = MakeFull(1, "first"), second = MakeFull(1, "second");
  MakeFull(1, "moved");
  Limit(first);
  Limit(second);
  Count();
  v1::MetaOp rename;
  rename.mutable_rename()->mutable_mutation()->set_client_id(client_);
  rename.mutable_rename()->mutable_mutation()->set_sequence(++sequence_);
  rename.mutable_rename()->set_parent(1);
  rename.mutable_rename()->set_name("moved");
  rename.mutable_rename()->set_new_parent(first);
  rename.mutable_rename()->set_new_name("moved");
  ASSERT_FALSE(ProposeAndWait(*opened_.log, rename)->has_error());
  EXPECT_TRUE(IsCounting());
  Count();
}

}  // namespace
}  // namespace appendfs
