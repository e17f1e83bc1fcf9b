// Tests of which session a spool uses, and of when a batch may be deleted from it.
#include "client/spool/spool_session.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "client/spool/delivery_verifier.h"
#include "client/spool/spool_identity.h"
#include "common/protocol.h"
#include "common/util/crc32c.h"
#include "tests/client/fake_master_client.h"
#include "tests/common/fake_time.h"
#include "tests/sim/sim_file_system.h"

namespace appendfs {
namespace {

class FakeSpoolMaster final : public FakeMasterClient {
 public:
  using FakeMasterClient::Call;
  Result<v1::OpenSessionResponse> Call(const v1::OpenSessionRequest& request,
                                       Duration deadline) override {
    if (!opens) return MakeError(v1::VERSION_MISMATCH, "upgrade all masters first");
    auto response = FakeMasterClient::Call(request, deadline);
    const auto known = owners.find(request.resume_client_id());
    if (known != owners.end() && known->second == request.previous_owner())
      response->set_client_id(known->first);
    response->set_spool_owner(owners[response->client_id()] = request.spool_owner());
    return response;
  }
  Result<v1::KeepAliveResponse> Call(const v1::KeepAliveRequest& request, Duration) override {
    v1::KeepAliveResponse response;
    if (request.has_inherited() && closed.contains(request.client_id()))
      response.mutable_spool_state()->set_closed(true);
    else if (!owners.contains(request.client_id()))
      return MakeError(v1::SESSION_EXPIRED, "ended");
    response.mutable_spool_state()->set_copied_through(copied_through);
    response.set_session_timeout_ms(600'000);
    return response;
  }
  Result<v1::CloseSessionResponse> Call(const v1::CloseSessionRequest& request, Duration) override {
    owners.erase(request.client_id());
    if (request.delivered()) closed.insert(request.client_id());
    return v1::CloseSessionResponse();
  }
  Result<v1::Entry> Call(const v1::GetAttributesRequest& request, Duration) override {
    if (on_attributes) on_attributes(request);
    if (!links.ok()) return links.status();
    v1::Entry entry;
    entry.mutable_attributes()->set_nlink(*links);
    return entry;
  }

  std::function<void(const v1::GetAttributesRequest&)> on_attributes;
  bool opens = true;
  std::map<uint64_t, uint64_t> owners;
  std::set<uint64_t> closed;
  uint64_t copied_through = 0;
  absl::StatusOr<uint32_t> links = 1;
};

class SpoolSessionTest : public testing::Test {
 protected:
  SpoolSessionTest() {
    Mount("here");
    first_ = session_->id();
    old_batch_ = identity_->first_sequence();
    held_ = {old_batch_, old_batch_};
  }
  // Starts a mount after the previous one has crashed. Returns the result of Check.
  bool Mount(const std::string& place) {
    Open(place);
    return Check();
  }
  void MountDuringOutage() {
    Open("here");
    ASSERT_TRUE(session_->Defer().ok());
  }
  void Open(const std::string& place) {
    session_.reset();
    identity_.reset();
    identity_ = *SpoolIdentity::Take(disk_, "/spool", "cluster", clock_);
    session_ = std::make_unique<SpoolSession>(master_, clock_, *identity_, "cluster", "test",
                                              SpoolSession::Owner{++owner_, place});
  }
  bool Check() { return session_->Check({}, Duration::max(), held_).value(); }
  bool IsDelivered(Sequence batch) { return session_->IsDelivered(batch, Duration::max()).value(); }
  std::string File() { return *ReadWholeFile(disk_, "/spool/spool"); }

  FakeClock clock_;
  SimFileSystem disk_;
  FakeSpoolMaster master_;
  std::unique_ptr<SpoolIdentity> identity_;
  std::unique_ptr<SpoolSession> session_;
  uint64_t owner_ = 100;
  ClientId first_;
  Sequence old_batch_;
  SequenceRange held_ = SequenceRange::Empty();
};

TEST_F(SpoolSessionTest, RestartInTheSamePlace_ResumesTheSession) {
  EXPECT_FALSE(Mount("here"));
  EXPECT_EQ(session_->id(), first_);
  EXPECT_FALSE(session_->has_several_ids());
  EXPECT_TRUE(IsDelivered(old_batch_));
}

TEST_F(SpoolSessionTest, Deferred_HasNoSenderUntilItHasASession) {
  MountDuringOutage();
  const Sequence new_batch = identity_->first_sequence();
  master_.opens = false;
  EXPECT_FALSE(session_->Check({}, Duration::max(), held_).ok());
  EXPECT_EQ(session_->SenderOf(old_batch_), SpoolSession::kNoSessionYet);
  EXPECT_EQ(session_->SenderOf(new_batch), SpoolSession::kNoSessionYet);
  master_.opens = true;
  EXPECT_FALSE(Check());
  EXPECT_EQ(session_->SenderOf(old_batch_), first_);
  EXPECT_EQ(session_->SenderOf(new_batch), session_->id());
  EXPECT_TRUE(master_.owners.contains(session_->id().value()));
  EXPECT_NE(session_->id(), first_);
}

TEST_F(SpoolSessionTest, Deferred_OriginalClosesTheOldSession_OwnBatchesAreStillSent) {
  MountDuringOutage();
  const Sequence new_batch = held_.newest = identity_->first_sequence();
  master_.owners.erase(first_.value());
  master_.closed.insert(first_.value());
  EXPECT_FALSE(Mount("after a reboot"));
  EXPECT_EQ(session_->SenderOf(old_batch_), ClientId());
  EXPECT_EQ(session_->SenderOf(new_batch), session_->id());
}

TEST_F(SpoolSessionTest, Deferred_ClosedWithoutEverConnecting_StoresNoPlaceholder) {
  MountDuringOutage();
  const std::string before = File();
  session_->Close(/*journal_used=*/false);
  EXPECT_EQ(File(), before);
}

TEST_F(SpoolSessionTest, Copy_UsesTheOldSessionOnlyForInheritedBatches_AcrossRestarts) {
  EXPECT_FALSE(Mount("elsewhere"));
  const ClientId second = session_->id();
  const Sequence second_batch = identity_->first_sequence();
  EXPECT_NE(second, first_);
  EXPECT_FALSE(Mount("after a reboot"));
  EXPECT_EQ(session_->SenderOf(old_batch_), first_);
  EXPECT_EQ(session_->SenderOf(second_batch), second);
  EXPECT_EQ(session_->SenderOf(identity_->first_sequence()), session_->id());
  EXPECT_TRUE(IsDelivered(old_batch_));
  EXPECT_NE(File().find("\nearlier "), std::string::npos);

  held_ = SequenceRange::Empty();
  Check();
  EXPECT_EQ(File().find("\nearlier "), std::string::npos);
  session_->Close(/*journal_used=*/true);
  EXPECT_TRUE(master_.owners.contains(first_.value())) << "the original may be running";
}

TEST_F(SpoolSessionTest, DirectoryRolledBackInPlace_GetsANewSession) {
  const std::string snapshot = File();
  Mount("here");
  ASSERT_TRUE(ReplaceFile(disk_, "/spool/spool", snapshot).ok());
  Mount("here");
  EXPECT_NE(session_->id(), first_);
  EXPECT_EQ(session_->SenderOf(old_batch_), first_);
  EXPECT_FALSE(IsDelivered(old_batch_));
}

TEST_F(SpoolSessionTest, CopyOfASpoolThatWasEmptiedAndClosed_SendsNothingAgain) {
  const std::string image = File();
  session_->Close(/*journal_used=*/true);
  ASSERT_TRUE(ReplaceFile(disk_, "/spool/spool", image).ok());
  EXPECT_FALSE(Mount("elsewhere"));
  EXPECT_EQ(session_->SenderOf(old_batch_), ClientId());
  EXPECT_TRUE(IsDelivered(old_batch_));
}

TEST_F(SpoolSessionTest, CopyOfASpoolThatAnOperatorEnded_SendsAgainAndSaysSo) {
  master_.owners.clear();
  EXPECT_TRUE(Mount("elsewhere"));
  EXPECT_EQ(session_->SenderOf(old_batch_), session_->id());
}

TEST_F(SpoolSessionTest, CrashAfterALostSession_TheNextMountStillHasToReportIt) {
  identity_->OnDuplicatesReported();
  Mount("here");
  EXPECT_FALSE(identity_->has_lost_session());
  master_.owners.clear();
  EXPECT_TRUE(Mount("here"));
  EXPECT_FALSE(Mount("here"));
  EXPECT_TRUE(identity_->has_lost_session());
}

TEST_F(SpoolSessionTest, MastersOpenNoSession_KeepsTheOldOneUntilTheyDo) {
  master_.opens = false;
  Mount("elsewhere");
  EXPECT_EQ(session_->id(), first_);
  const Sequence meanwhile = identity_->first_sequence();
  master_.opens = true;
  Check();
  EXPECT_NE(session_->id(), first_);
  EXPECT_EQ(session_->SenderOf(meanwhile), first_);
  EXPECT_EQ(session_->SenderOf(identity_->first_sequence()), session_->id());
}

class DeliveryVerifierTest : public SpoolSessionTest {
 protected:
  struct FakeAppender final : Spool::File {
    void OnLoaded(std::vector<SpooledBatch>) override {}
    void OnDurable(Sequence) override {}
    void OnLost(Sequence, uint64_t, const absl::Status&) override {}
  };

  DeliveryVerifierTest() {
    spool_->Begin({.path_of = [](InodeId) { return "/web/app.log"; }});
    spool_->Put(InodeId(5), std::make_shared<FakeAppender>(),
                {{old_batch_, std::nullopt, Buffer::From("line"), Crc32c("line"), 1}}, true);
    Run();
  }
  void Run() {
    for (int step = 0; step < 5; ++step) {
      clock_.Advance(std::chrono::seconds(1));
      thread_.RunAll();
    }
  }
  void Answer(const absl::Status& outcome) {
    verifier_.Add(InodeId(5), {old_batch_, 4, outcome, /*unproven=*/true});
    Run();
  }
  std::string Refused() {
    return ReadWholeFile(disk_, "/spool/refused/web%2Fapp.log.inode-5").value_or("");
  }

  FakeExecutor thread_;
  std::unique_ptr<Spool> spool_ = *Spool::Open(disk_, clock_, thread_, "/spool", {});
  DeliveryVerifier verifier_{master_, clock_, thread_, *spool_, *session_, [this] { Check(); }};
};

TEST_F(DeliveryVerifierTest, AppendedBatch_StaysUntilTheMasterConfirmsThatTheFileHasAName) {
  master_.links = MakeError(v1::UNREACHABLE, "away");
  Answer(absl::OkStatus());
  EXPECT_FALSE(spool_->empty());
  master_.links = 1;
  Run();
  EXPECT_TRUE(spool_->empty());
  EXPECT_EQ(Refused(), "");
}

TEST_F(DeliveryVerifierTest, BusyLogsUseUpEachRound_TheOthersGetTheirTurn) {
  verifier_.Stop();
  master_.on_attributes = [this](const auto&) { clock_.Advance(std::chrono::seconds(1)); };
  verifier_.Add(InodeId(5), {old_batch_, 4, absl::OkStatus()});
  for (int round = 0; round < 2; ++round) {
    for (uint64_t busy : {2, 3, 4}) verifier_.CheckName(InodeId(busy));
    verifier_.VerifyPending(clock_.Monotonic() + std::chrono::seconds(2));
  }
  Run();
  EXPECT_TRUE(spool_->empty());
}

TEST_F(DeliveryVerifierTest, AppendedToAFileWithoutAName_IsRefused) {
  master_.links = 0;
  Answer(absl::OkStatus());
  EXPECT_EQ(Refused(), "line");
}

TEST_F(DeliveryVerifierTest, AppendedToAFileThatIsPurgedSince_IsRefused) {
  master_.links = MakeError(v1::NO_ENTRY, "gone");
  Answer(absl::OkStatus());
  EXPECT_EQ(Refused(), "line");
}

TEST_F(DeliveryVerifierTest, DisplacedByAMemoryClone_IsRefusedAndTheSessionReplaced) {
  Answer(MakeError(v1::SEQUENCE_FORGOTTEN, "displaced"));
  EXPECT_EQ(Refused(), "line");
  EXPECT_NE(session_->id(), first_);
  EXPECT_EQ(session_->SenderOf(old_batch_), first_);
  EXPECT_EQ(session_->SenderOf(identity_->first_sequence()), session_->id());
}

TEST_F(DeliveryVerifierTest, DisplacedByACopyThatInheritedIt_IsDelivered) {
  master_.copied_through = old_batch_.value();
  Answer(MakeError(v1::SEQUENCE_FORGOTTEN, "displaced"));
  EXPECT_TRUE(spool_->empty());
  EXPECT_EQ(Refused(), "");
  EXPECT_EQ(session_->id(), first_);
}

}  // namespace
}  // namespace appendfs
