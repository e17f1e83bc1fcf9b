#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <span>
#include <string_view>

namespace appendfs {

// A cipher with its key, which encrypts and authenticates (RFC 5116). One thread at a time.
class Aead {
 public:
  static constexpr size_t kTagBytes = 16;
  using Nonce = std::array<unsigned char, 12>;

  virtual ~Aead() = default;
  // Encrypts `text` where it is, and fills its last kTagBytes with the tag.
  [[nodiscard]] virtual bool Seal(const Nonce& nonce, std::string_view header,
                                  std::span<char> text) = 0;
  // `sealed` ends with its tag; `to` has room for the rest, and may be that very place. False: it
  // was not sealed so, and what `to` holds is nobody's.
  [[nodiscard]] virtual bool Open(const Nonce& nonce, std::string_view header,
                                  std::string_view sealed, char* to) = 0;
};

// `cipher` is OpenSSL's number of one. Null: it has none such, or the key does not fit.
std::unique_ptr<Aead> MakeOpenSslAead(int cipher, std::span<const unsigned char> key);
// AES-128-GCM.
std::unique_ptr<Aead> MakeNettleAead(std::span<const unsigned char, 16> key);

inline unsigned char* AsOctets(char* text) { return reinterpret_cast<unsigned char*>(text); }
inline const unsigned char* AsOctets(const char* text) {
  return reinterpret_cast<const unsigned char*>(text);
}

}  // namespace appendfs
