// What goes over a connection after its handshake: it is what OpenSSL itself sends and expects, and
// nothing else gets through.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/ssl.h>

#include <memory>
#include <string>
#include <tuple>

#include "common/security/tls_session.h"
#include "tests/common/security/test_cluster.h"

namespace appendfs {
namespace {

using ::testing::HasSubstr;

// The other end as older releases have it: OpenSSL makes and opens the records.
class OpenSslEnd {
 public:
  OpenSslEnd(const Identity& identity, const char* suite, bool accepts)
      : context_(TlsContext::Of(identity).value()) {
    SSL_CTX* const context = context_->get();
    SSL_CTX_set_keylog_callback(context, nullptr);
    SSL_CTX_set_alpn_select_cb(context, &TakeFirst, nullptr);
    EXPECT_EQ(SSL_CTX_set_ciphersuites(context, suite), 1);
    session_.reset(SSL_new(context));
    SSL_set_bio(get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_verify(get(), SSL_VERIFY_PEER, nullptr);
    SSL_set_alpn_protos(get(), AsOctets("\4test"), 5);
    accepts ? SSL_set_accept_state(get()) : SSL_set_connect_state(get());
  }

  SSL* get() { return session_.get(); }
  void Came(std::string_view wire) {
    BIO_write(SSL_get_rbio(get()), wire.data(), static_cast<int>(wire.size()));
  }
  std::string TakeUnsent() {
    std::string wire(BIO_ctrl_pending(SSL_get_wbio(get())), '\0');
    BIO_read(SSL_get_wbio(get()), wire.data(), static_cast<int>(wire.size()));
    return wire;
  }
  std::string Seal(std::string_view plain) {
    EXPECT_GT(SSL_write(get(), plain.data(), static_cast<int>(plain.size())), 0);
    return TakeUnsent();
  }
  std::string Open(std::string_view wire) {
    Came(wire);
    std::string plain;
    char space[4096];
    for (size_t bytes = 0; SSL_read_ex(get(), space, sizeof space, &bytes) == 1;)
      plain.append(space, bytes);
    return plain;
  }

 private:
  static int TakeFirst(SSL*, const unsigned char** chosen, unsigned char* bytes,
                       const unsigned char* offered, unsigned int, void*) {
    *chosen = offered + 1;
    *bytes = offered[0];
    return SSL_TLSEXT_ERR_OK;
  }

  const std::shared_ptr<const TlsContext> context_;
  std::unique_ptr<SSL, decltype(&SSL_free)> session_{nullptr, &SSL_free};
};

// The cipher suite, and whether our end is the one that accepts.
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
      const absl::StatusOr<bool> shaken = ours_->Shake();
      ASSERT_TRUE(shaken.ok()) << shaken.status();
      done = *shaken;
      theirs_->Came(TakeUnsent());
    }
    ASSERT_EQ(SSL_do_handshake(theirs_->get()), 1);
  }

  // Returns what had no room.
  std::string Give(std::string_view wire) {
    const std::span<char> space = ours_->Inbox();
    const size_t bytes = wire.copy(space.data(), space.size());
    ours_->Came(bytes);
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
  // What comes out before failure_, if there is one, in steps of `room` bytes.
  std::string Open(std::string wire, size_t room = 20'000) {
    std::string plain, space(room, '\0');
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
    std::string text(bytes, '\0');  // it ends with zeros, which are no padding
    for (size_t i = 0; i + 3 < bytes; ++i) text[i] = static_cast<char>(i * 7 + i / 251);
    return text;
  }

  TestCluster cluster_;
  const std::shared_ptr<const TlsContext> our_context_ =
      TlsContext::Of(*cluster_.Join(v1::ROLE_SERVER, "cs1")).value();
  const std::shared_ptr<const Identity> their_identity_ = cluster_.Join(v1::ROLE_SERVER, "cs2");
  std::optional<TlsSession> ours_;
  std::optional<OpenSslEnd> theirs_;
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
    for (const size_t room : {size_t{7}, bytes, bytes + 1})
      EXPECT_TRUE(Open(theirs_->Seal(text), room) == text) << bytes << " into " << room;
  }
}

TEST_P(TlsRecordsTest, ManyRecords_HaveTheirNumbers) {
  for (int i = 0; i < 600; ++i) {
    ASSERT_EQ(theirs_->Open(Seal("there")), "there") << i;
    ASSERT_EQ(Open(theirs_->Seal("and back")), "and back") << i;
  }
}

TEST_P(TlsRecordsTest, Padding_IsLeftOut) {
  ASSERT_EQ(SSL_set_block_padding(theirs_->get(), 512), 1);
  const std::string wire = theirs_->Seal(Text(10));
  ASSERT_GT(wire.size(), 512u);
  EXPECT_EQ(Open(wire), Text(10));
}

TEST_P(TlsRecordsTest, OurKeyIsUsedUp_TheyGoOnWithTheNext) {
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

TEST_P(TlsRecordsTest, TheyChangeTheirKey_WeDoIfWeAreAsked) {
  const std::string first = Seal("x");
  ASSERT_EQ(theirs_->Open(first), "x");
  for (const int wish : {SSL_KEY_UPDATE_NOT_REQUESTED, SSL_KEY_UPDATE_REQUESTED}) {
    ASSERT_EQ(SSL_key_update(theirs_->get(), wish), 1);
    EXPECT_EQ(Open(theirs_->Seal("short")), "short");
    EXPECT_TRUE(Open(theirs_->Seal(Text(9000))) == Text(9000));
    const std::string wire = Seal("x");
    EXPECT_EQ(wire.size() > first.size(), wish == SSL_KEY_UPDATE_REQUESTED);
    EXPECT_EQ(theirs_->Open(wire), "x");
  }
}

TEST_P(TlsRecordsTest, ChangedByte_NothingOfItsRecordComesOut) {
  for (const size_t bytes : {size_t{9}, size_t{5000}}) {
    const size_t last = TrafficKey::kHeaderBytes + bytes + TrafficKey::kTagBytes;
    // Type, version, length, content, its type, tag.
    for (const size_t at : {0ul, 1ul, 2ul, 4ul, 5ul, last - 16, last - 15, last}) {
      Connect();
      std::string wire = theirs_->Seal(Text(bytes));
      wire[at] ^= 1;
      EXPECT_EQ(Open(wire + theirs_->Seal("next")), "") << bytes << " at " << at;
      EXPECT_EQ(ReasonOf(failure_), v1::UNREACHABLE) << bytes << " at " << at;
    }
  }
}

TEST_P(TlsRecordsTest, RecordOutOfTurn_EndsIt) {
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

TEST_P(TlsRecordsTest, ImpossibleHeader_IsRefusedAtOnce) {
  // Too long; too short for a tag; an alert in the clear.
  for (const char* header : {"\x17\3\3\x40\x12", "\x17\3\3\0\x10", "\x15\3\3\0\2"}) {
    Connect();
    EXPECT_EQ(Open(std::string(header, TrafficKey::kHeaderBytes)), "");
    EXPECT_EQ(ReasonOf(failure_), v1::UNREACHABLE);
  }
}

TEST_P(TlsRecordsTest, TheyClose_IsToldAfterWhatCameBefore) {
  const std::string wire = theirs_->Seal("last");
  SSL_shutdown(theirs_->get());
  EXPECT_EQ(Open(wire + theirs_->TakeUnsent()), "last");
  EXPECT_THAT(std::string(failure_.message()), HasSubstr("closed the connection"));
}

}  // namespace
}  // namespace appendfs
