#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/agreed_clock.h"
#include "master/expiry/expiry_job.h"
#include "master/sessions/open_inodes.h"
#include "master/tables/records.h"
#include "tests/master/state/tiny_namespace.h"

namespace appendfs {

// A clock whose wall time can be set apart from the true time.
struct JumpingClock final : Clock {
  Duration Monotonic() const override { return now; }
  uint64_t WallNanos() const override { return static_cast<uint64_t>((now + error).count()); }
  uint64_t TrueNanos() const { return static_cast<uint64_t>(now.count()); }

  Duration now = std::chrono::hours(24 * 365 * 50);
  Duration error{};
};

// A leader without threads: the tables, the open files and the expiry job.
class ExpiryFixture : public testing::Test {
 protected:
  static constexpr ClientId kClient{7};

  ExpiryFixture() { BecomeLeader(); }

  void BecomeLeader() {
    open_ = std::make_unique<OpenInodes>();
    pending_.reset();
    job_.emplace(RuleScheduler::Source{leader_clock_, policies_.emplace(ns_.machine()).expiry,
                                       [this] { return Snapshot(); }},
                 ExpiryJob::Environment{
                     .open_inodes = *open_,
                     .on_report = [this](const auto& report) { OnReport(report); },
                     .on_removed = [this](const auto& file) { removed_bytes_ += file.bytes; },
                     .max_candidates = 8});
  }
  virtual void OnReport(const ExpiryJob::Report& report) { report_ = report; }
  virtual std::shared_ptr<const KeyValueReader> Snapshot() {
    return static_cast<const DurableTables&>(ns_.tables()).Snapshot();
  }

  v1::MetaResult Apply(v1::MetaOp op) {
    ns_.SetTime(leader_clock_.WallNanos() - 1);
    EXPECT_TRUE(open_->Prepare(op, ns_.tables()).ok());
    v1::MetaResult result = ns_.Run(op);
    open_->Applied(op, result);
    open_->Committed();
    return result;
  }
  uint64_t Make(uint64_t parent, const std::string& name, v1::FileType type = v1::REGULAR) {
    return Apply(ns_.MakeOp(parent, name, type)).make_node().entry().attributes().inode();
  }
  uint64_t MakeHost(uint64_t parent, const std::string& name) {
    const uint64_t directory = Make(parent, name, v1::DIRECTORY);
    ns_.Change([directory](KeyValueTransaction& tables) {
      EXPECT_TRUE(ChangePolicy(tables, InodeId(directory), [](v1::QuotaRecord& policy) {
                    policy.set_exported(true);
                    policy.set_host_directory(true);
                  }).ok());
    });
    return directory;
  }
  uint64_t StartAppend(uint64_t file) {
    return ns_.Allocate(file, GetInode(ns_.tables(), InodeId(file))->tail_handle());
  }
  void FinishAppend(uint64_t handle, uint64_t bytes, uint64_t server_time_ns) {
    ns_.SetTime(leader_clock_.WallNanos() - 2);
    ns_.Seal(handle, bytes, server_time_ns);
  }
  // Creates a file that is a millisecond younger than the previous one.
  uint64_t Write(uint64_t parent, const std::string& name, uint64_t bytes) {
    clock_.now += std::chrono::milliseconds(1);
    const uint64_t file = Make(parent, name);
    FinishAppend(StartAppend(file), bytes, clock_.WallNanos());
    return file;
  }
  void SetRule(uint64_t directory, uint64_t after_seconds, uint64_t above_bytes) {
    v1::MetaOp op;
    op.mutable_set_expiry()->set_inode(directory);
    op.mutable_set_expiry()->mutable_rule()->set_after_seconds(after_seconds);
    op.mutable_set_expiry()->mutable_rule()->set_above_bytes(above_bytes);
    EXPECT_FALSE(Apply(op).has_error());
  }
  void SetTrash(uint64_t seconds) {
    v1::MetaOp op;
    op.mutable_set_trash()->set_keep_seconds(seconds);
    EXPECT_FALSE(Apply(op).has_error());
  }
  void Retain(uint64_t directory) {
    v1::MetaOp op;
    op.mutable_set_retention()->set_inode(directory);
    op.mutable_set_retention()->set_keep_seconds(1'000'000);
    EXPECT_FALSE(Apply(op).has_error());
  }
  bool Restore(uint64_t file) {
    v1::MetaOp op;
    op.mutable_restore_trash()->set_inode(file);
    return !Apply(op).has_error();
  }

  // Applies the job's pending operation, or else runs one step. Returns false if the job is idle.
  bool StepJob() {
    if (pending_) {
      const v1::MetaOp op = *std::exchange(pending_, std::nullopt);
      const v1::MetaResult result = Apply(op);
      OnApplied(op.expire(), result.expired());
      job_->OnResult(result);
      return true;
    }
    if (!open_->IsComplete()) {
      EXPECT_TRUE(job_->Suspend().ok());
      return false;
    }
    JobStep action = job_->Step().value();
    for (const v1::RotateOp& rotate : action.rotations) {
      v1::MetaOp op;
      *op.mutable_rotate() = rotate;
      EXPECT_FALSE(Apply(op).has_error());
    }
    pending_ = std::move(action.op);
    wait_ = action.wait;
    return pending_ || action.wait == Duration::zero();
  }
  virtual void OnApplied(const v1::ExpireOp&, const v1::ExpiredFiles&) {}
  // Lets the time pass, and runs the job until it is idle.
  void RunAfter(Duration time) {
    while (StepJob()) continue;
    clock_.now += time;
    while (StepJob()) continue;
  }

  JumpingClock clock_;
  AgreedClock leader_clock_{clock_};  // follows `clock_` until the servers agree on a time
  TinyNamespace ns_;
  std::unique_ptr<OpenInodes> open_;
  std::optional<PolicyFeeds> policies_;
  std::optional<ExpiryJob> job_;
  std::optional<v1::MetaOp> pending_;
  ExpiryJob::Report report_;
  uint64_t removed_bytes_ = 0;
  Duration wait_{};  // that of the last step
};

}  // namespace appendfs
