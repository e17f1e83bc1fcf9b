#include <utility>

#include "common/security/aead.h"
#include "common/security/openssl.h"

namespace appendfs {
namespace {

class OpenSslAead final : public Aead {
 public:
  explicit OpenSslAead(OpenSslPtr<EVP_CIPHER_CTX> cipher) : cipher_(std::move(cipher)) {}

  bool Seal(const Nonce& nonce, std::string_view header, std::span<char> text) override {
    const size_t bytes = text.size() - kTagBytes;
    return Begin(/*seals=*/true, nonce, header) && Pass({text.data(), bytes}, text.data()) &&
           Finish() && Tag(EVP_CTRL_AEAD_GET_TAG, &text[bytes]);
  }

  bool Open(const Nonce& nonce, std::string_view header, std::string_view sealed,
            char* to) override {
    const size_t bytes = sealed.size() - kTagBytes;
    return Begin(/*seals=*/false, nonce, header) && Pass(sealed.substr(0, bytes), to) &&
           Tag(EVP_CTRL_AEAD_SET_TAG, const_cast<char*>(&sealed[bytes])) && Finish();
  }

 private:
  bool Begin(bool seals, const Nonce& nonce, std::string_view header) {
    return EVP_CipherInit_ex2(cipher_.get(), nullptr, nullptr, nonce.data(), seals ? 1 : 0,
                              nullptr) == 1 &&
           Pass(header, nullptr);
  }
  // Without a place to go they are only authenticated.
  bool Pass(std::string_view bytes, char* to) {
    int passed = 0;
    return EVP_CipherUpdate(cipher_.get(), AsOctets(to), &passed, AsOctets(bytes.data()),
                            static_cast<int>(bytes.size())) == 1;
  }
  bool Finish() {
    unsigned char nothing = 0;
    int bytes = 0;
    return EVP_CipherFinal_ex(cipher_.get(), &nothing, &bytes) == 1;
  }
  bool Tag(int order, char* tag) {
    return EVP_CIPHER_CTX_ctrl(cipher_.get(), order, kTagBytes, tag) == 1;
  }

  const OpenSslPtr<EVP_CIPHER_CTX> cipher_;
};

}  // namespace

std::unique_ptr<Aead> MakeOpenSslAead(int cipher, std::span<const unsigned char> key) {
  const EVP_CIPHER* const kind = EVP_get_cipherbynid(cipher);
  OpenSslPtr<EVP_CIPHER_CTX> context(EVP_CIPHER_CTX_new());
  if (kind == nullptr || context == nullptr ||
      std::cmp_not_equal(EVP_CIPHER_get_key_length(kind), key.size()) ||
      EVP_CipherInit_ex2(context.get(), kind, key.data(), nullptr, 1, nullptr) != 1)
    return nullptr;
  return std::make_unique<OpenSslAead>(std::move(context));
}

}  // namespace appendfs
