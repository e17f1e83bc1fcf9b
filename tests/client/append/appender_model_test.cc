// Runs AppenderCore against a model of masters and primaries that lose requests and replies, fail,
// move to new chunks and rotate grant keys. Checks that every record is in the file at most once,
// in order, at the offset that was reported, and that every result other than IN_DOUBT is correct.
#include <gtest/gtest.h>

#include <deque>
#include <iostream>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "client/append/appender_core.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;

// Models the file: the batches that primaries accepted across all its chunks, and the dedup table
// that recovery carries over. It follows the rules of proto/chunkserver.proto.
class ModelFile {
 public:
  explicit ModelFile(std::mt19937_64& random) : random_(random) {}

  AppendTail Tail() const {
    return {ChunkHandle(handle_), Epoch(1), ServerId(handle_),          "x",
            base_ + kCapacity,    base_,    std::to_string(newest_key_)};
  }
  // Rotates the grant key. Masters sign with the new key immediately; sometimes the previous key is
  // revoked too.
  void ChangeKey() { oldest_key_ = random_() % 2 ? ++newest_key_ : newest_key_++; }
  void DistributeKeys() { known_keys_ = {oldest_key_, newest_key_}; }
  // Models a recovery: committed bytes stay, and uncommitted bytes may be dropped.
  void Recover() {
    while (!pending_.empty() && random_() % 2) {
      Accepted& last = pending_.back();
      bytes_.resize(last.offset);
      dedup_[last.client].erase(last.sequence);
      pending_.pop_back();
    }
    pending_.clear();
    ++handle_;
    base_ = bytes_.size();
    closed_ = false;
  }

  struct Reply {
    Sequence sequence;
    absl::StatusOr<FileOffset> outcome;
  };
  std::optional<Reply> Offer(ClientId client, const OutgoingBatch& batch) {
    const int key = std::stoi(batch.grant);
    if (key < known_keys_.first || key > known_keys_.second)
      return Refuse(batch, v1::GRANT_OUTDATED);
    if (batch.handle != ChunkHandle(handle_)) return Refuse(batch, v1::NOT_PRIMARY);
    if (Crc32c(batch.payload.view()) != batch.crc32c) return Refuse(batch, v1::CHECKSUM_MISMATCH);
    auto& dedup = dedup_[client];
    uint64_t last = dedup.empty() ? 0 : dedup.rbegin()->first;
    if (batch.sequence.value() <= last) {
      auto found = dedup.find(batch.sequence.value());
      if (found == dedup.end()) return Refuse(batch, v1::SEQUENCE_FORGOTTEN);
      EXPECT_EQ(bytes_.substr(found->second, batch.payload.size()), batch.payload.view());
      for (const Accepted& waiting : pending_)
        if (waiting.sequence == batch.sequence.value()) return std::nullopt;  // answered on commit
      return Reply{batch.sequence, FileOffset(found->second)};
    }
    if (batch.predecessor.value() > last) return Refuse(batch, v1::PREDECESSOR_MISSING);
    if (batch.expected && batch.expected->bytes() != bytes_.size())
      return Refuse(batch, v1::EOF_MISMATCH);
    // A chunk that has rejected a batch as full accepts nothing more.
    closed_ |= bytes_.size() + batch.payload.size() > base_ + kCapacity || random_() % 30 == 0;
    if (closed_) return Refuse(batch, v1::CHUNK_FULL);
    closed_ = batch.closes;
    dedup[batch.sequence.value()] = bytes_.size();
    pending_.push_back({client, batch.sequence.value(), bytes_.size()});
    bytes_.append(batch.payload.view());
    return std::nullopt;
  }
  std::optional<Reply> CommitOne() {
    if (pending_.empty()) return std::nullopt;
    Accepted first = pending_.front();
    pending_.pop_front();
    return Reply{Sequence(first.sequence), FileOffset(first.offset)};
  }
  const std::string& bytes() const { return bytes_; }

 private:
  struct Accepted {
    ClientId client;
    uint64_t sequence, offset;
  };
  static Reply Refuse(const OutgoingBatch& batch, Reason reason) {
    return {batch.sequence, MakeError(reason, "model")};
  }

  static constexpr uint64_t kCapacity = 1000;

  std::mt19937_64& random_;
  uint64_t handle_ = 1;
  uint64_t base_ = 0;    // file offset of the current chunk
  bool closed_ = false;  // the chunk accepts nothing more
  int oldest_key_ = 1, newest_key_ = 1;
  std::pair<int, int> known_keys_ = {1, 1};  // at the primaries
  std::string bytes_;
  std::map<ClientId, std::map<uint64_t, uint64_t>> dedup_;  // sequence → offset
  std::deque<Accepted> pending_;
};

enum class Faults {
  kAll,
  // Without the two causes that may fail a record: an expired session, and a call that waits for
  // the record and times out.
  kRecoverable,
};

class Scenario {
 public:
  Scenario(uint64_t seed, Faults faults) : faults_(faults), random_(seed), file_(random_) {
    AppenderOptions options;
    options.batch_bytes = 64;
    options.small_batch_bytes = 16;
    options.window_bytes = 400;
    core_ = std::make_unique<AppenderCore>(options, ClientId(client_), sequences_);
  }

  void Go() {
    for (int step = 0; step < 4000; ++step) {
      now_ += milliseconds(random_() % 40);
      switch (random_() % 12) {
        case 0:
        case 1:
        case 2: QueueRecord(); break;
        case 3:
        case 4: DeliverRequest(); break;
        case 5:
        case 6: Commit(); break;
        case 7:
        case 8: DeliverReply(); break;
        case 9: AnswerTail(); break;
        case 10: InjectFault(); break;
        case 11: core_->Flush([] {}); break;
      }
      Poll();
    }
    // Run without faults until everything completes.
    for (int step = 0; step < 20000 && !core_->idle(); ++step) {
      now_ += milliseconds(5);
      file_.DistributeKeys();
      AnswerTail();
      DeliverRequest();
      Commit();
      DeliverReply();
      Poll();
    }
    EXPECT_TRUE(core_->idle());
    Check();
  }

 private:
  static constexpr size_t kMaxUnanswered = 64;  // as a full queue blocks a writer

  struct Outgoing {
    ClientId client;
    OutgoingBatch batch;
  };
  struct Incoming {
    AppendTail from;
    ModelFile::Reply reply;
  };

  void QueueRecord() {
    size_t index = records_.size();
    if (index >= answered_ + kMaxUnanswered) return;
    const bool is_awaited = faults_ == Faults::kAll && random_() % 4 == 0;
    std::string record = StrCat("<", index, std::string(random_() % 20, '.'), ">");
    records_.push_back({record, std::nullopt});
    core_->Queue(record, std::nullopt,
                 [this, index, is_awaited](absl::StatusOr<FileOffset> offset) {
                   EXPECT_FALSE(records_[index].answer);
                   EXPECT_TRUE(is_awaited || !HasReason(offset.status(), v1::TIMED_OUT));
                   if (!is_awaited) {  // only a call that times out may overtake earlier records
                     EXPECT_GE(index, std::exchange(answered_, index + 1));
                   }
                   records_[index].answer = std::move(offset);
                 },
                 now_, {.is_awaited = is_awaited});
  }
  void DeliverRequest() {
    if (requests_.empty()) return;
    Outgoing out = std::move(requests_.front());
    requests_.pop_front();
    if (random_() % 40 == 0) out.batch.crc32c ^= 1;  // corrupted in transit
    if (random_() % 5 == 0) file_.DistributeKeys();
    AppendTail at = file_.Tail();
    if (auto reply = file_.Offer(out.client, out.batch)) {
      at.handle = out.batch.handle;
      replies_.push_back({at, *reply});
    }
  }
  void Commit() {
    AppendTail at = file_.Tail();
    if (auto reply = file_.CommitOne()) replies_.push_back({at, *reply});
  }
  void DeliverReply() {
    if (replies_.empty()) return;
    Incoming in = std::move(replies_.front());
    replies_.pop_front();
    core_->OnOutcome(in.from.handle, in.from.epoch, in.reply.sequence, in.reply.outcome, now_);
  }
  void AnswerTail() {
    if (!request_) return;
    OpenTailParams request = *std::exchange(request_, std::nullopt);
    if (random_() % 8 == 0) {
      core_->OnTailError(MakeError(v1::TIMED_OUT, "model"), now_);
      return;
    }
    if (request.failed_handle && request.failed_handle == file_.Tail().handle &&
        request.failed_reason != v1::GRANT_OUTDATED)
      file_.Recover();
    core_->OnTail(asked_as_, file_.Tail(), now_);
  }
  // Injects a random fault. If the stream breaks, its messages are lost, or some arrive later.
  void InjectFault() {
    switch (random_() % 8) {
      case 0:
      case 1:
        if (!core_->tail()) return;
        for (size_t i = random_() % 3; i > 0 && !requests_.empty(); --i) requests_.pop_back();
        if (random_() % 2) replies_.clear();
        core_->OnBroken(core_->tail()->handle, core_->tail()->epoch,
                        MakeError(v1::UNREACHABLE, "model"), now_);
        break;
      case 2: file_.Recover(); break;
      case 3:
        if (random_() % 10 == 0) now_ += std::chrono::seconds(31);
        break;
      case 4:
        if (faults_ == Faults::kAll && random_() % 10 == 0) {
          file_.Recover();
          core_->OnSession(ClientId(++client_));
        }
        break;
      case 5:
        if (random_() % 4 == 0) file_.ChangeKey();
        break;
      default: break;
    }
  }
  void Poll() {
    AppenderCore::Output output = core_->Poll(now_);
    EXPECT_EQ(core_->CheckInvariants(), absl::OkStatus());
    for (OutgoingBatch& batch : output.send)
      requests_.push_back({core_->client(), std::move(batch)});
    if (output.tail_request) {
      EXPECT_FALSE(request_);
      request_ = output.tail_request;
      asked_as_ = core_->client();
    }
    for (AppenderCore::Completion& answer : output.answers) std::move(answer).Run();
  }

  void Check() {
    const std::string& bytes = file_.bytes();
    size_t last = 0;
    for (const Record& record : records_) {
      ASSERT_TRUE(record.answer);
      size_t at = bytes.find(record.bytes);
      bool there = at != std::string::npos;
      if (there) {
        EXPECT_EQ(bytes.find(record.bytes, at + 1), std::string::npos) << record.bytes << " twice";
        EXPECT_GE(at, last) << record.bytes << " out of order";
        last = at;
      }
      if (record.answer->ok()) {
        ASSERT_TRUE(there) << record.bytes << " acknowledged and lost";
        EXPECT_EQ(FileOffset(at), **record.answer);
        ++acknowledged_;
      } else if (HasReason(record.answer->status(), v1::TIMED_OUT)) {
        EXPECT_FALSE(there) << record.bytes << " said never to have left";
      } else {
        EXPECT_TRUE(HasReason(record.answer->status(), v1::IN_DOUBT)) << record.answer->status();
      }
    }
    if (faults_ == Faults::kRecoverable) {
      EXPECT_EQ(acknowledged_, records_.size());
    }
    EXPECT_GT(acknowledged_, records_.size() / 8);
  }

  struct Record {
    std::string bytes;
    std::optional<absl::StatusOr<FileOffset>> answer;
  };

  const Faults faults_;
  std::mt19937_64 random_;
  ModelFile file_;
  SequenceSource sequences_;
  uint64_t client_ = 1;
  std::unique_ptr<AppenderCore> core_;
  Duration now_ = std::chrono::seconds(1);
  std::deque<Outgoing> requests_;
  std::deque<Incoming> replies_;
  std::optional<OpenTailParams> request_;
  ClientId asked_as_;
  std::vector<Record> records_;
  size_t answered_ = 0;
  size_t acknowledged_ = 0;
};

void RunSeeds(Faults faults) {
  const char* fixed = std::getenv("APPENDFS_TEST_SEED");
  uint64_t first = fixed ? std::strtoull(fixed, nullptr, 10) : 1;
  uint64_t count = fixed ? 1 : 300;
  for (uint64_t seed = first; seed < first + count; ++seed) {
    SCOPED_TRACE(StrCat("APPENDFS_TEST_SEED=", seed));
    Scenario(seed, faults).Go();
    if (testing::Test::HasFailure()) return;
  }
}

TEST(AppenderModel, LossesFailuresAndRolls_ExactlyOnceInOrderAtTheRightOffset) {
  RunSeeds(Faults::kAll);
}

TEST(AppenderModel, RecoverableFaults_EveryRecordIsAcknowledged) { RunSeeds(Faults::kRecoverable); }

}  // namespace
}  // namespace appendfs
