#pragma once

#include <gtest/gtest.h>

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/protocol.h"
#include "common/security/join_token.h"
#include "common/version.h"
#include "master/auth/identities.h"
#include "master/auth/local_identity.h"
#include "master/state/format.h"
#include "master/state/ops/namespace_state_machine.h"
#include "tests/common/fake_time.h"
#include "tests/common/security/fake_audit.h"
#include "tests/common/temp_dir.h"
#include "tests/master/memory_tables.h"
#include "tests/master/recording_events.h"

namespace appendfs {

// A fake clock with a wall time that can be shifted independently of its monotonic time.
class SettableClock final : public Clock {
 public:
  Duration Monotonic() const override { return Duration(now_.load()); }
  uint64_t WallNanos() const override { return static_cast<uint64_t>(now_ + ahead_); }
  void Advance(Duration by) { now_ += by.count(); }
  void SetAhead(Duration by) { ahead_ = by.count(); }

 private:
  std::atomic<int64_t> now_{Duration(std::chrono::hours(500'000)).count()}, ahead_{0};
};

// Adds the number of rows that are read through it to `rows`.
class RowCountingReader final : public KeyValueReader {
 public:
  RowCountingReader(const KeyValueReader& tables, int& rows) : tables_(tables), rows_(rows) {}
  RowCountingReader(std::unique_ptr<KeyValueReader> snapshot, int& rows)
      : snapshot_(std::move(snapshot)), tables_(*snapshot_), rows_(rows) {}

  absl::StatusOr<std::optional<std::string>> Get(Table table, std::string_view key) const override {
    ++rows_;
    return tables_.Get(table, key);
  }
  absl::Status Scan(
      Table table, std::string_view prefix, std::string_view from,
      const std::function<bool(std::string_view, std::string_view)>& visit) const override {
    return tables_.Scan(table, prefix, from, [&](std::string_view key, std::string_view value) {
      ++rows_;
      return visit(key, value);
    });
  }

 private:
  const std::unique_ptr<KeyValueReader> snapshot_;
  const KeyValueReader& tables_;
  int& rows_;
};

// A log that applies each proposal synchronously.
class FakeMetaLog final : public MetaLog {
 public:
  FakeMetaLog(DurableTables& tables, const Clock& clock) : tables_(tables), clock_(clock) {}
  // While set, applies proposals but drops their callbacks, as after a loss of leadership.
  void LoseAnswers(bool loses) { loses_answers_ = loses; }
  int proposals() const { return proposals_; }
  int rows_read() const { return rows_read_; }

  void Propose(v1::MetaOp op, Done done) override {
    ++proposals_;
    Stamp(op, clock_);
    const RowCountingReader counted(tables_, rows_read_);
    Overlay changes(&counted);
    absl::StatusOr<v1::MetaResult> result = machine_.Apply(op, changes);
    ASSERT_TRUE(result.ok()) << result.status();
    ASSERT_TRUE(tables_.Commit(changes).ok());
    if (!loses_answers_) std::move(done)(std::move(result));
  }
  std::unique_ptr<KeyValueReader> Snapshot() const override {
    return std::make_unique<RowCountingReader>(tables_.Snapshot(), rows_read_);
  }

 private:
  DurableTables& tables_;
  const Clock& clock_;
  NamespaceStateMachine machine_;
  bool loses_answers_ = false;
  int proposals_ = 0;
  mutable int rows_read_ = 0;
};

class FakePeers final : public ConnectedPeers {
 public:
  std::vector<ConnectedPeer> List() const override { return peers; }
  std::vector<ConnectedPeer> peers;
};

class FakeMasters final : public KnownMasters {
 public:
  v1::ListMastersResponse List() const override { return list; }
  void Add(uint64_t member, const std::string& address) {
    v1::MasterState& master = *list.add_masters();
    master.mutable_member()->set_member_id(member);
    master.mutable_member()->set_address(address);
    master.set_reachable(true);
  }
  v1::ListMastersResponse list;
};

// Runs a leader's `Identities` over in-memory tables, with a fake clock.
class IdentitiesFixture : public ::testing::Test {
 protected:
  IdentitiesFixture() {
    Overlay changes(tables_.get());
    EXPECT_TRUE(FormatIfEmpty(changes, 1).value());
    EXPECT_TRUE(tables_->Commit(changes).ok());
    BecomeLeader();
  }

  static std::string Text(const absl::Status& status) { return std::string(status.message()); }

  // Simulates a failover or a restart.
  void BecomeLeader() {
    identities_.reset();
    auto work = std::make_unique<FakeExecutor>();
    work_ = work.get();
    identities_ = std::make_unique<Identities>(
        IdentityContext{.log = log_,
                        .clock = clock_,
                        .events = diary_,
                        .masters = masters_,
                        .connected = connected_,
                        .cluster_uuid = ReadTablesId(*tables_)->cluster_uuid,
                        .addresses = [this] { return addresses_; },
                        .credentials = credentials_,
                        .on_state_changed = [this] { SyncLocalIdentity(); },
                        .audit = &audit_},
        std::move(work));
  }
  void SyncLocalIdentity() {
    const absl::Status followed = local_identity_.Sync(*tables_, addresses_.front());
    EXPECT_TRUE(followed.ok()) << followed;
  }
  void Pass(Duration time) {
    for (int i = 0; i < 10; ++i) {
      clock_.Advance(time / 10);
      work_->RunAll();
    }
  }

  // Runs `call` with a callback, and returns the result that the callback receives.
  template <class Response, class Call>
  absl::StatusOr<Response> Await(Call call) {
    auto answer = std::make_shared<std::optional<absl::StatusOr<Response>>>();
    call([answer](absl::StatusOr<Response> given) { *answer = std::move(given); });
    for (int i = 0; i < 1000 && !*answer; ++i) {
      work_->RunAll();
      clock_.Advance(std::chrono::milliseconds(10));
    }
    if (!*answer) return MakeError(v1::TIMED_OUT, "no answer");
    return **std::move(answer);
  }

  absl::StatusOr<JoinToken> Invite(v1::InviteRequest request) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::InviteResponse response,
                              Await<v1::InviteResponse>([&](auto done) {
                                identities_->Invite(request, requester_, std::move(done));
                              }));
    return ParseJoinToken(response.line());
  }
  JoinToken Invite(v1::Role role, uint32_t uses = 1) {
    v1::InviteRequest request;
    request.set_role(role);
    request.set_uses(uses);
    absl::StatusOr<JoinToken> line = Invite(request);
    EXPECT_TRUE(line.ok()) << line.status();
    return line.ok() ? *std::move(line) : JoinToken();
  }

  absl::StatusOr<v1::JoinAnswer> Send(const v1::JoinCall& call) {
    return Await<v1::JoinAnswer>(
        [&](auto done) { identities_->Join(call, "10.0.0.7:5555", std::move(done)); });
  }
  static v1::JoinCall Call(const JoinToken& line, const std::string& name, const NewKey& key) {
    v1::JoinCall call;
    *call.mutable_version() = OurProtocol();
    call.set_secret(line.secret);
    call.set_public_key(key.public_der);
    call.set_name(name);
    return call;
  }
  // Joins with a new key, as a real client or server does.
  absl::StatusOr<std::shared_ptr<const Identity>> Join(const JoinToken& line,
                                                       const std::string& name) {
    const NewKey key = NewKey::Make().value();
    APPENDFS_ASSIGN_OR_RETURN(const v1::JoinAnswer answer, Send(Call(line, name, key)));
    return Identity::FromPem(StrCat(key.pem, answer.certificate(), answer.authority()));
  }
  uint64_t JoinAs(v1::Role role, const std::string& name) {
    const auto identity = Join(Invite(role), name);
    EXPECT_TRUE(identity.ok()) << identity.status();
    return identity.ok() ? (*identity)->subject().number : 0;
  }

  absl::StatusOr<v1::EndIdentityResponse> End(uint64_t number) {
    v1::EndIdentityRequest request;
    request.set_number(number);
    return Await<v1::EndIdentityResponse>(
        [&](auto done) { identities_->Revoke(request, requester_, std::move(done)); });
  }
  absl::StatusOr<v1::CloseClusterResponse> Close(bool refuse, bool although = false) {
    v1::CloseClusterRequest request;
    request.set_refuse(refuse);
    request.set_although(although);
    return Await<v1::CloseClusterResponse>(
        [&](auto done) { identities_->Close(request, requester_, std::move(done)); });
  }
  absl::Status Bind(uint64_t number, ServerId server) {
    const Subject subject{.role = v1::ROLE_SERVER, .number = number};
    return Await<v1::SecurityState>(
               [&](auto done) { identities_->BindServer(subject, server, std::move(done)); })
        .status();
  }
  // Registers a chunkserver in the metadata.
  ServerId AddServer(const std::string& address) {
    v1::MetaOp op;
    op.mutable_add_server()->set_address(address);
    uint64_t id = 0;
    log_.Propose(op, [&](absl::StatusOr<v1::MetaResult> result) { id = result->id(); });
    return ServerId(id);
  }

  const std::unique_ptr<DurableTables> tables_ = MakeMemoryTables();
  SettableClock clock_;
  FakeMetaLog log_{*tables_, clock_};
  RecordingEvents diary_;
  FakeAudit audit_;
  FakeMasters masters_;
  FakePeers connected_;
  std::vector<std::string> addresses_ = {"m1:9400"};
  Requester requester_{"operator anna at 10.0.0.3:51234", 0};
  const TempDir dir_;
  const std::unique_ptr<FileSystem> files_ = MakePosixFileSystem();
  Credentials credentials_;
  LocalIdentity local_identity_{*files_, dir_.path(), credentials_};
  FakeExecutor* work_ = nullptr;
  std::unique_ptr<Identities> identities_;
};

}  // namespace appendfs
