#include "common/security/traffic_key.h"

#include <openssl/core_names.h>

#include "common/security/openssl.h"

namespace appendfs {
namespace {

// A thread that has just been woken finds nothing in its caches, and the way through OpenSSL 3 is
// long: 281 bytes took it 13 us after a sleep of 300, and Nettle 4.4 (medians of 2,000). A MiB took
// it 0.6 ms, and Nettle 1.2.
constexpr size_t kShortRecordBytes = 4u << 10;
constexpr size_t kMostPaddedBytes = TrafficKey::kMostContentBytes + 1;  // with the type
constexpr char kLegacyVersion = 3;                                      // twice

OSSL_PARAM Octets(const char* name, const void* bytes, size_t size) {
  return OSSL_PARAM_construct_octet_string(name, const_cast<void*>(bytes), size);
}

// HKDF-Expand-Label, without a context.
bool Expand(const TrafficKey::Secret& secret, std::string_view label, std::span<unsigned char> to) {
  static EVP_KDF* const kKdf = EVP_KDF_fetch(nullptr, OSSL_KDF_NAME_TLS1_3_KDF, nullptr);
  constexpr std::string_view kPrefix = "tls13 ";
  int mode = EVP_KDF_HKDF_MODE_EXPAND_ONLY;
  const std::array parameters = {
      OSSL_PARAM_construct_int(OSSL_KDF_PARAM_MODE, &mode),
      OSSL_PARAM_construct_utf8_string(OSSL_KDF_PARAM_DIGEST, const_cast<char*>("SHA256"), 0),
      Octets(OSSL_KDF_PARAM_KEY, secret.bytes.data(), secret.bytes.size()),
      Octets(OSSL_KDF_PARAM_PREFIX, kPrefix.data(), kPrefix.size()),
      Octets(OSSL_KDF_PARAM_LABEL, label.data(), label.size()),
      OSSL_PARAM_construct_end()};
  const OpenSslPtr<EVP_KDF_CTX> kdf(EVP_KDF_CTX_new(kKdf));
  return kdf != nullptr && EVP_KDF_derive(kdf.get(), to.data(), to.size(), parameters.data()) == 1;
}

}  // namespace

TrafficKey::Secret::~Secret() { OPENSSL_cleanse(bytes.data(), bytes.size()); }

absl::StatusOr<TrafficKey> TrafficKey::Of(int cipher, const Secret& secret) {
  TrafficKey key(cipher, secret);
  if (secret.is_known && key.Derive()) return key;
  return OpenSslError(v1::UNREACHABLE, "OpenSSL has not handed over the keys of a connection");
}

bool TrafficKey::Derive() {
  const bool is_aes = cipher_ == NID_aes_128_gcm;
  if (!is_aes && cipher_ != NID_chacha20_poly1305) return false;
  Secret room;
  const std::span<unsigned char> key = std::span(room.bytes).first(is_aes ? 16 : 32);
  if (!Expand(secret_, "key", key) || !Expand(secret_, "iv", iv_)) return false;
  records_ = 0;
  for_any_ = MakeOpenSslAead(cipher_, key);
  // Who has asked for a certified module gets nothing else.
  if (is_aes && EVP_default_properties_is_fips_enabled(nullptr) == 0)
    for_short_ = MakeNettleAead(key.first<16>());
  return for_any_ != nullptr;
}

bool TrafficKey::Update() {
  const Secret last = secret_;
  return Expand(last, "traffic upd", secret_.bytes) && Derive();
}

std::optional<size_t> TrafficKey::RecordBytes(std::string_view header) {
  const unsigned char* const octets = AsOctets(header.data());
  const size_t bytes = size_t{octets[3]} << 8 | octets[4];
  if (static_cast<Type>(octets[0]) != Type::kData || bytes <= kTagBytes ||
      bytes > kMostPaddedBytes + kTagBytes)
    return std::nullopt;
  return kHeaderBytes + bytes;
}

// The record's number, over the end of the IV.
Aead::Nonce TrafficKey::NextNonce() {
  Aead::Nonce nonce = iv_;
  uint64_t number = records_++;
  for (auto byte = nonce.rbegin(); number != 0; ++byte, number >>= 8) *byte ^= number & 0xff;
  return nonce;
}

Aead& TrafficKey::AeadFor(size_t bytes) {
  return bytes < kShortRecordBytes && for_short_ != nullptr ? *for_short_ : *for_any_;
}

bool TrafficKey::Seal(Type type, std::span<const std::string_view> pieces, std::string& wire) {
  size_t bytes = sizeof type + kTagBytes;
  for (const std::string_view piece : pieces) bytes += piece.size();
  const size_t begin = wire.size();
  wire += {static_cast<char>(Type::kData), kLegacyVersion, kLegacyVersion,
           static_cast<char>(bytes >> 8), static_cast<char>(bytes & 0xff)};
  for (const std::string_view piece : pieces) wire += piece;
  wire += static_cast<char>(type);
  wire.append(kTagBytes, '\0');
  const std::string_view header(&wire[begin], kHeaderBytes);
  if (AeadFor(bytes).Seal(NextNonce(), header, std::span(wire).last(bytes))) return true;
  wire.resize(begin);  // it may still be in the clear
  return false;
}

std::optional<TrafficKey::Content> TrafficKey::Open(std::string_view record, char* to) {
  const std::string_view sealed = record.substr(kHeaderBytes);
  if (!AeadFor(sealed.size()).Open(NextNonce(), record.substr(0, kHeaderBytes), sealed, to))
    return std::nullopt;
  // The type stands behind the content, and zeros may follow it.
  const size_t type = std::string_view(to, sealed.size() - kTagBytes).find_last_not_of('\0');
  if (type == std::string_view::npos) return std::nullopt;
  return Content{static_cast<Type>(to[type]), type};
}

}  // namespace appendfs
