// TlsSession after the handshake, against a plain OpenSSL peer.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/ssl.h>

#include <memory>
#include <string>
#include <tuple>

#include "common/security/tls_session.h"
#include "tests/common/security/forged_record.h"
#include "tests/common/security/openssl_peer.h"
#include "tests/common/security/test_cluster.h"

namespace appendfs {
namespace {

using ::testing::HasSubstr;

constexpr size_t kTagBytes = 16;

// The parameters are the cipher suite, and whether the session under test is the server.
class TlsRecordsTest : public testing::TestWithParam<std::tuple<const char*, bool>> {
 protected:
  void SetUp() override { Connect(); }

  void Connect(uint64_t records_per_key = TlsSession::kRecordsPerKey) {
    const auto [suite, accepts] = GetParam();
    ours_.emplace(our_context_, TlsSession::Options{.accepts = accepts, .protocol = "test"},
                  records_per_key);
    theirs_.emplace(*their_identity_, suite, !accepts);
    for (bool done = false; !done;) {
      SSL_do_handshake(theirs_->get());
      ASSERT_EQ(Give(theirs_->TakeUnsent()), "");
      const absl::StatusOr<bool> shaken = ours_->Handshake();
      ASSERT_TRUE(shaken.ok()) << shaken.status();
      done = *shaken;
      theirs_->Receive(TakeUnsent());
    }
    ASSERT_EQ(SSL_do_handshake(theirs_->get()), 1);
  }

  // Feeds `wire` to the session under test. Returns the bytes that did not fit.
  std::string Give(std::string_view wire) {
    const std::span<char> space = ours_->Inbox();
    const size_t bytes = wire.copy(space.data(), space.size());
    ours_->CommitRead(bytes);
    return std::string(wire.substr(bytes));
  }
  std::string TakeUnsent() {
    std::string wire(ours_->Unsent());
    ours_->Sent(wire.size());
    return wire;
  }
  std::string Seal(std::string plain) {
    std::string wire;
    for (size_t taken = 0; taken < plain.size(); wire += TakeUnsent()) {
      const iovec rest = {&plain[taken], plain.size() - taken};
      taken += ours_->Seal({&rest, 1}).value();
    }
    return wire;
  }
  // Decrypts `wire` in reads of `buffer_bytes`. Returns the plaintext up to the first error, which
  // is stored in `failure_`.
  std::string Open(std::string wire, size_t buffer_bytes = 20'000) {
    std::string plain, space(buffer_bytes, '\0');
    for (failure_ = absl::OkStatus(); failure_.ok();) {
      const absl::StatusOr<size_t> bytes = ours_->Open(space);
      failure_ = bytes.status();
      plain.append(space, 0, bytes.value_or(0));
      if (bytes.value_or(1) > 0) continue;
      if (wire.empty()) break;
      wire = Give(wire);
    }
    return plain;
  }

  static std::string Text(size_t bytes) {
    std::string text(bytes, '\0');  // trailing zeros must not be taken for padding
    for (size_t i = 0; i + 3 < bytes; ++i) text[i] = static_cast<char>(i * 7 + i / 251);
    return text;
  }

  TestCluster cluster_;
  const std::shared_ptr<const TlsContext> our_context_ =
      TlsContext::Of(*cluster_.Join(v1::ROLE_SERVER, "cs1")).value();
  const std::shared_ptr<const Identity> their_identity_ = cluster_.Join(v1::ROLE_SERVER, "cs2");
  std::optional<TlsSession> ours_;
  std::optional<OpenSslPeer> theirs_;
  absl::Status failure_;
};

INSTANTIATE_TEST_SUITE_P(Suites, TlsRecordsTest,
                         testing::Combine(testing::Values("TLS_AES_128_GCM_SHA256",
                                                          "TLS_CHACHA20_POLY1305_SHA256"),
                                          testing::Bool()));

TEST_P(TlsRecordsTest, AnyLength_GoesBothWays) {
  for (const size_t bytes : {1, 15, 16, 17, 200, 4078, 4079, 16'383, 16'384, 16'385, 300'000}) {
    const std::string text = Text(bytes);
    EXPECT_TRUE(theirs_->Open(Seal(text)) == text) << bytes;
    for (const size_t buffer_bytes : {size_t{7}, bytes, bytes + 1})
      EXPECT_TRUE(Open(theirs_->Seal(text), buffer_bytes) == text)
          << bytes << " into " << buffer_bytes;
  }
}

TEST_P(TlsRecordsTest, ManyRecords_KeepTheirSequenceNumbers) {
  for (int i = 0; i < 600; ++i) {
    ASSERT_EQ(theirs_->Open(Seal("there")), "there") << i;
    ASSERT_EQ(Open(theirs_->Seal("and back")), "and back") << i;
  }
}

TEST_P(TlsRecordsTest, Padding_IsLeftOut) {
  ASSERT_EQ(SSL_set_block_padding(theirs_->get(), 512), 1);
  // Newer versions of OpenSSL apply the setting with the next key.
  ASSERT_EQ(SSL_key_update(theirs_->get(), SSL_KEY_UPDATE_NOT_REQUESTED), 1);
  const std::string wire = theirs_->Seal(Text(10));
  ASSERT_GT(wire.size(), 512u);
  EXPECT_EQ(Open(wire), Text(10));
}

TEST_P(TlsRecordsTest, RecordLimitReached_KeyIsUpdated) {
  Connect(/*records_per_key=*/2);
  const size_t plain = Seal("x").size();
  Connect(/*records_per_key=*/2);
  for (int i = 0; i < 7; ++i) {
    const std::string wire = Seal("x");
    EXPECT_EQ(wire.size() > plain, i > 0 && i % 2 == 0) << "a new key before record " << i;
    EXPECT_EQ(theirs_->Open(wire), "x");
  }
  EXPECT_TRUE(theirs_->Open(Seal(Text(100'000))) == Text(100'000));
}

TEST_P(TlsRecordsTest, PeerUpdatesItsKey_SessionUpdatesOnlyIfRequested) {
  const std::string first = Seal("x");
  ASSERT_EQ(theirs_->Open(first), "x");
  for (const int request : {SSL_KEY_UPDATE_NOT_REQUESTED, SSL_KEY_UPDATE_REQUESTED}) {
    ASSERT_EQ(SSL_key_update(theirs_->get(), request), 1);
    EXPECT_EQ(Open(theirs_->Seal("short")), "short");
    EXPECT_TRUE(Open(theirs_->Seal(Text(9000))) == Text(9000));
    const std::string wire = Seal("x");
    EXPECT_EQ(wire.size() > first.size(), request == SSL_KEY_UPDATE_REQUESTED);
    EXPECT_EQ(theirs_->Open(wire), "x");
  }
}

TEST_P(TlsRecordsTest, ChangedByte_NothingOfItsRecordComesOut) {
  for (const size_t bytes : {size_t{9}, size_t{5000}}) {
    const size_t last = SSL3_RT_HEADER_LENGTH + bytes + kTagBytes;
    // Offsets of the record type, version, length, content, inner content type and tag.
    for (const size_t at : {0ul, 1ul, 2ul, 4ul, 5ul, last - 16, last - 15, last}) {
      Connect();
      std::string wire = theirs_->Seal(Text(bytes));
      wire[at] ^= 1;
      EXPECT_EQ(Open(wire + theirs_->Seal("next")), "") << bytes << " at " << at;
      EXPECT_EQ(ReasonOf(failure_), v1::UNREACHABLE) << bytes << " at " << at;
    }
  }
}

TEST_P(TlsRecordsTest, RecordOutOfOrder_FailsTheSession) {
  const std::string one = theirs_->Seal("one");
  EXPECT_EQ(Open(one + one + theirs_->Seal("two")), "one");
  EXPECT_FALSE(failure_.ok()) << "twice";
  Connect();
  theirs_->Seal("lost");
  EXPECT_EQ(Open(theirs_->Seal("two")), "");
  EXPECT_FALSE(failure_.ok()) << "after a gap";
  Connect();
  EXPECT_EQ(Open(Seal("our own")), "");
  EXPECT_FALSE(failure_.ok()) << "sent back";
}

TEST_P(TlsRecordsTest, ImpossibleRecord_IsRefused) {
  // A header beyond the limit of RFC 8446, 5.2; a record too short for its tag; a cleartext alert.
  for (const std::string& wire :
       {std::string("\x17\3\3\x41\x01"), std::string("\x17\3\3\0\x10", 5) + Text(kTagBytes),
        std::string("\x15\3\3\0\2", 5)}) {
    Connect();
    EXPECT_EQ(Open(wire), "");
    EXPECT_EQ(ReasonOf(failure_), v1::UNREACHABLE);
  }
}

TEST_P(TlsRecordsTest, PeerCloses_IsReportedAfterEarlierData) {
  const std::string wire = theirs_->Seal("last");
  SSL_shutdown(theirs_->get());
  EXPECT_EQ(Open(wire + theirs_->TakeUnsent()), "last");
  EXPECT_THAT(std::string(failure_.message()), HasSubstr("closed the connection"));
}

TEST_P(TlsRecordsTest, Close_SendsCloseNotifyOnce) {
  ours_->Close();
  EXPECT_EQ(theirs_->Open(TakeUnsent()), "");
  EXPECT_EQ(theirs_->alert(), SSL_AD_CLOSE_NOTIFY);
  ours_->Close();
  EXPECT_EQ(TakeUnsent(), "");
}

TEST_P(TlsRecordsTest, WrongTag_AlertFollowsTheUnsentData) {
  std::string text = "unsent";
  const iovec piece = {text.data(), text.size()};
  ASSERT_EQ(ours_->Seal({&piece, 1}), text.size());
  std::string wire = theirs_->Seal("damaged");
  wire.back() ^= 1;
  EXPECT_EQ(Open(wire), "");
  EXPECT_EQ(ours_->Seal({&piece, 1}), std::nullopt);
  ours_->Close();
  EXPECT_EQ(theirs_->Open(TakeUnsent()), text);
  EXPECT_EQ(theirs_->alert(), SSL_AD_BAD_RECORD_MAC);
}

TEST_P(TlsRecordsTest, KeyUpdatesBetweenData_AreAnswered) {
  for (int i = 0; i < 20; ++i) {
    const std::string updates = theirs_->KeyUpdates(TlsSession::kMaxControlMessages);
    ASSERT_EQ(Open(updates + theirs_->Seal("there")), "there") << failure_;
    ASSERT_EQ(theirs_->Open(Seal("and back")), "and back");
  }
}

TEST_P(TlsRecordsTest, KeyUpdatesWhileNothingIsWritten_DoNotPileUpAnswers) {
  for (int i = 0; i < 1000 && failure_.ok(); ++i) {
    const std::string update = theirs_->KeyUpdates(1);
    Open(update + theirs_->Seal("data"));
  }
  ours_->Close();
  EXPECT_LT(TakeUnsent().size(), 5000u);
}

TEST_P(TlsRecordsTest, TooManyKeyUpdatesInARow_EndTheSession) {
  const std::string updates = theirs_->KeyUpdates(TlsSession::kMaxControlMessages + 1);
  EXPECT_EQ(Open(updates + theirs_->Seal("data")), "");
  EXPECT_THAT(std::string(failure_.message()), HasSubstr("too many key updates"));
}

class TlsAesRecordsTest : public TlsRecordsTest {};
INSTANTIATE_TEST_SUITE_P(Suites, TlsAesRecordsTest,
                         testing::Combine(testing::Values("TLS_AES_128_GCM_SHA256"),
                                          testing::Bool()));

TEST_P(TlsAesRecordsTest, KeyUpdateInTwoRecords_IsAccepted) {
  const std::string message("\x18\0\0\1\1", 5);
  for (size_t cut = 1; cut < message.size(); ++cut) {
    Connect();
    // OpenSSL never splits so short a message, so its record is replaced with two forged ones.
    const std::string secret = theirs_->first_write_secret();
    theirs_->KeyUpdates(1);
    EXPECT_EQ(Open(ForgeHandshakeRecord(secret, 0, message.substr(0, cut))), "");
    const std::string rest = ForgeHandshakeRecord(secret, 1, message.substr(cut));
    EXPECT_EQ(Open(rest + theirs_->Seal("there")), "there") << cut << ": " << failure_;
    EXPECT_EQ(theirs_->Open(Seal("and back")), "and back") << cut;
  }
}

// Only clients receive session tickets.
class TlsClientRecordsTest : public TlsRecordsTest {};
INSTANTIATE_TEST_SUITE_P(Suites, TlsClientRecordsTest,
                         testing::Values(std::tuple("TLS_AES_128_GCM_SHA256", false)));

TEST_P(TlsClientRecordsTest, FragmentedTicket_BlocksWritesUntilItIsComplete) {
  const std::string ticket = theirs_->FragmentedTicket();
  const size_t first = OpenSslPeer::FirstRecordBytes(ticket);
  ASSERT_LT(first, ticket.size());
  EXPECT_EQ(Open(ticket.substr(0, first)), "");
  EXPECT_TRUE(ours_->HasPartialMessage());
  std::string text = "waits";
  const iovec piece = {text.data(), text.size()};
  EXPECT_EQ(ours_->Seal({&piece, 1}), 0u);

  EXPECT_EQ(Open(ticket.substr(first) + theirs_->Seal("data")), "data") << failure_;
  EXPECT_FALSE(ours_->HasPartialMessage());
  EXPECT_EQ(theirs_->Open(Seal(text)), text);
}

}  // namespace
}  // namespace appendfs
