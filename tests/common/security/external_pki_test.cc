#include "common/security/external_pki.h"
#include "common/security/certificate.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>

#include <filesystem>
#include <fstream>
#include <string>

#include "common/security/pem.h"
#include "common/security/subject.h"
#include "common/security/tls_context.h"
#include "tests/common/security/test_cluster.h"
#include "tests/common/temp_dir.h"

namespace appendfs {
namespace {

using testing::HasSubstr;

// Issues certificates from an external CA that knows nothing about AppendFS, as cert-manager does.
class ExternalPkiTest : public testing::Test {
 protected:
  static OpenSslPtr<X509> Certify(EVP_PKEY& key, EVP_PKEY& signer, const char* issuer, bool is_ca,
                                  const char* uri, long from = -3600, long until = 86'400 * 90) {
    OpenSslPtr<X509> made(X509_new());
    X509_set_version(made.get(), 2);
    OpenSslPtr<BIGNUM> serial(BN_new());
    BN_rand(serial.get(), 150, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY);
    BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(made.get()));
    X509_gmtime_adj(X509_getm_notBefore(made.get()), from);
    X509_gmtime_adj(X509_getm_notAfter(made.get()), until);
    X509_set_pubkey(made.get(), &key);
    const auto name = [](X509_NAME* of, const char* text) {
      X509_NAME_add_entry_by_NID(of, NID_commonName, MBSTRING_UTF8,
                                 reinterpret_cast<const unsigned char*>(text), -1, -1, 0);
    };
    name(X509_get_subject_name(made.get()), is_ca ? issuer : "program");
    name(X509_get_issuer_name(made.get()), issuer);
    const auto add = [&](int kind, const std::string& value) {
      OpenSslPtr<X509_EXTENSION> extension(
          X509V3_EXT_conf_nid(nullptr, nullptr, kind, value.c_str()));
      X509_add_ext(made.get(), extension.get(), -1);
    };
    add(NID_basic_constraints, is_ca ? "critical,CA:TRUE" : "critical,CA:FALSE");
    if (uri != nullptr) add(NID_subject_alt_name, StrCat("URI:", uri));
    X509_sign(made.get(), &signer, EVP_sha256());
    return made;
  }
  void Put(const std::string& name, const std::string& text, bool is_secret = false) {
    std::ofstream(dir_ / name) << text;
    if (is_secret)
      std::filesystem::permissions(
          dir_ / name, std::filesystem::perms::owner_read | std::filesystem::perms::owner_write);
  }
  void Issue(const char* uri, long from = -3600, long until = 86'400 * 90) {
    const OpenSslPtr<EVP_PKEY> key = MakeKey().value();
    Put(kPkiKey, ToPem(*key).value(), true);
    Put(kPkiCertificate,
        ToPem(*Certify(*key, *authority_key_, "Our CA", false, uri, from, until)).value());
    Put(kPkiAuthority, ToPem(*authority_).value());
  }
  std::string ReadError() const {
    const absl::StatusOr<StoredIdentity> read = ReadIdentityFile(dir_.path());
    return read.ok() ? "it is read" : std::string(read.status().message());
  }

  const TempDir dir_;
  const OpenSslPtr<EVP_PKEY> authority_key_ = MakeKey().value();
  const OpenSslPtr<X509> authority_ =
      Certify(*authority_key_, *authority_key_, "Our CA", true, nullptr);
};

constexpr char kName[] = "appendfs://cluster-1/server/cs1";

TEST_F(ExternalPkiTest, Directory_IsAnIdentity_WithTheSameNumberAlways) {
  Issue(kName);
  const absl::StatusOr<StoredIdentity> first = ReadIdentityFile(dir_.path());
  ASSERT_TRUE(first.ok()) << first.status();
  const Subject subject = first->identity->subject();
  EXPECT_EQ(SubjectUri(subject), kName);
  EXPECT_TRUE(IsExternalIdentity(subject.number));
  EXPECT_GT(subject.expires_at, 0u);
  Issue(kName);
  EXPECT_EQ(ReadIdentityFile(dir_.path())->identity->subject(), subject);
  Credentials credentials;
  EXPECT_TRUE(credentials.SetIdentity(first->identity).ok());
}

TEST_F(ExternalPkiTest, IntermediateCa_IsTrustedWithoutItsRoot) {
  const OpenSslPtr<EVP_PKEY> root_key = MakeKey().value();
  const OpenSslPtr<X509> root = Certify(*root_key, *root_key, "Our root", true, nullptr);
  X509_set_issuer_name(authority_.get(), X509_get_subject_name(root.get()));
  X509_sign(authority_.get(), root_key.get(), EVP_sha256());
  Issue(kName);
  const std::shared_ptr<const Identity> own = ReadIdentityFile(dir_.path())->identity;
  // Masters distribute only the issuing CA, not the CAs above it.
  const auto context = TlsContext::Of(*own->WithTrustedCas({own->authority()})).value();
  const OpenSslPtr<X509> shown = ReadCertificate(own->certificate()).value();
  X509_STORE_CTX* const check = X509_STORE_CTX_new();
  X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(context->get()), shown.get(), nullptr);
  EXPECT_EQ(X509_verify_cert(check), 1)
      << X509_verify_cert_error_string(X509_STORE_CTX_get_error(check));
  X509_STORE_CTX_free(check);
}

TEST_F(ExternalPkiTest, RootThatExpiresFirst_IsTheExpiryOfTheChain) {
  const OpenSslPtr<EVP_PKEY> root_key = MakeKey().value();
  const OpenSslPtr<X509> root = Certify(*root_key, *root_key, "Our root", true, nullptr, -60, 3600);
  X509_set_issuer_name(authority_.get(), X509_get_subject_name(root.get()));
  X509_sign(authority_.get(), root_key.get(), EVP_sha256());
  Issue(kName);
  Put(kPkiAuthority, ToPem(*authority_).value() + ToPem(*root).value());
  EXPECT_EQ(ReadIdentityFile(dir_.path())->identity->ca_expires_at(), ExpiryOf(*root));
}

TEST_F(ExternalPkiTest, RenewalThatPeersWouldRefuse_IsNotAdopted) {
  Issue(kName);
  const std::shared_ptr<const Identity> first = ReadIdentityFile(dir_.path())->identity;
  Credentials credentials;
  ASSERT_TRUE(credentials.SetIdentity(first).ok());
  Issue("appendfs://cluster-1/mount/cs1");
  EXPECT_THAT(
      std::string(credentials.SetIdentity(ReadIdentityFile(dir_.path())->identity).message()),
      HasSubstr("the role mount"));
  Issue("appendfs://cluster-1/server/cs2");
  EXPECT_FALSE(credentials.SetIdentity(ReadIdentityFile(dir_.path())->identity).ok());
  Issue(kName);
  Put(kPkiAuthority,
      ToPem(*Certify(*authority_key_, *authority_key_, "Our CA", true, nullptr, -7200, -60))
          .value());
  EXPECT_THAT(
      std::string(credentials.SetIdentity(ReadIdentityFile(dir_.path())->identity).message()),
      HasSubstr("/CN=Our CA expired"));
  EXPECT_EQ(credentials.identity()->certificate(), first->certificate());
  Issue(kName);
  EXPECT_TRUE(credentials.SetIdentity(ReadIdentityFile(dir_.path())->identity).ok());
}

TEST_F(ExternalPkiTest, CertificateOfALeakedCa_WithoutAKeyIdentifier_IsRefused) {
  Issue(kName);
  const std::shared_ptr<const Identity> own = ReadIdentityFile(dir_.path())->identity;
  const OpenSslPtr<EVP_PKEY> leaked = MakeKey().value(), key = MakeKey().value();
  const Subject forged =
      CertifiedSubject(*Certify(*key, *leaked, "Leaked", false, "appendfs://cluster-1/operator/x"))
          .value();
  ASSERT_EQ(forged.ca_fingerprint, 0u);
  Credentials credentials;
  ASSERT_TRUE(credentials.SetIdentity(own).ok());
  v1::SecurityState state;
  state.set_number(1);
  state.add_authorities(own->authority());
  state.add_distrusted(7);
  credentials.UpdateState(state);
  EXPECT_TRUE(HasReason(credentials.CheckEstablished(forged), v1::ACCESS_DENIED));
  EXPECT_TRUE(credentials.CheckEstablished(own->subject()).ok());
}

TEST_F(ExternalPkiTest, Errors_NameTheFileAndTheCause) {
  Issue(kName, -86'400, -3600);
  EXPECT_THAT(ReadError(), HasSubstr("tls.crt: the certificate of server cs1 expired on 2"));
  Issue(kName, 3600);
  EXPECT_THAT(ReadError(),
              HasSubstr("tls.crt: the certificate of server cs1 is not valid before 2"));
  Issue(nullptr);
  EXPECT_THAT(ReadError(), HasSubstr("the certificate has no subject alternative name"));
  Issue(kName);
  Put(kPkiKey, ToPem(*MakeKey().value()).value());
  EXPECT_THAT(ReadError(), HasSubstr("its private key does not match its certificate"));
  Issue(kName);
  Put(kPkiAuthority, TestCluster().authority().certificate());
  EXPECT_THAT(ReadError(), HasSubstr("its certificate is not signed by its CA"));
  Issue(kName);
  std::filesystem::resize_file(dir_ / kPkiCertificate, 200);
  EXPECT_THAT(ReadError(), HasSubstr("tls.crt: a PEM block is damaged or truncated"));
  Issue(kName);
  std::filesystem::remove(dir_ / kPkiAuthority);
  EXPECT_THAT(ReadError(), HasSubstr("ca.crt: the file is missing"));
  Issue(kName);
  std::filesystem::permissions(dir_ / kPkiKey, std::filesystem::perms(0644));
  EXPECT_THAT(ReadError(), HasSubstr("tls.key: every user can read this secret"));
}

}  // namespace
}  // namespace appendfs
