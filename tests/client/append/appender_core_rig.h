#pragma once

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/append/appender_core.h"

namespace appendfs {

inline constexpr ClientId kClient{7};
inline const AppendTail kFirst{ChunkHandle(100), Epoch(1), ServerId(1), "a:1"};
inline const AppendTail kSecond{ChunkHandle(101), Epoch(1), ServerId(2), "b:1"};

// Holds a core, its latest output, and the results of all records so far.
class AppenderCoreTest : public testing::Test {
 protected:
  void Append(const std::string& record, std::optional<FileOffset> expected = std::nullopt,
              const WriteContext& context = {}) {
    size_t index = answers_.size();
    answers_.emplace_back();
    core_.Queue(
        record, expected,
        [this, index](absl::StatusOr<FileOffset> offset) {
          answers_[index] = std::move(offset);
          order_.push_back(index);
        },
        now_, context);
    Poll();
  }
  void AppendAndWait(const std::string& record) {
    Append(record, std::nullopt, {.is_awaited = true});
  }
  void Poll() {
    AppenderCore::Output output = core_.Poll(now_);
    EXPECT_EQ(core_.CheckInvariants(), absl::OkStatus());
    for (AppenderCore::Completion& answer : output.answers) std::move(answer).Run();
    sent_ = std::move(output.send);
    tail_request_ = output.tail_request;
  }
  void Tail(const AppendTail& tail) {
    core_.OnTail(core_.client(), tail, now_);
    Poll();
  }
  void Outcome(const AppendTail& tail, uint64_t sequence, absl::StatusOr<FileOffset> outcome) {
    core_.OnOutcome(tail.handle, tail.epoch, Sequence(sequence), outcome, now_);
    Poll();
  }
  void Refuse(const AppendTail& tail, uint64_t sequence, Reason reason) {
    Outcome(tail, sequence, MakeError(reason, "refused"));
  }
  Reason ReasonOfAnswer(size_t index) { return ReasonOf(answers_[index]->status()); }

  Duration now_ = std::chrono::seconds(100);
  SequenceSource sequences_;
  AppenderOptions options_{.small_batch_interval = Duration::zero()};
  AppenderCore core_{options_, kClient, sequences_};
  std::vector<std::optional<absl::StatusOr<FileOffset>>> answers_;
  std::vector<size_t> order_;
  std::vector<OutgoingBatch> sent_;
  std::optional<OpenTailParams> tail_request_;
};

}  // namespace appendfs
