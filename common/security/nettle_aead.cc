#include <nettle/gcm.h>
#include <nettle/memops.h>

#include <cstring>

#include "common/security/aead.h"

namespace appendfs {
namespace {

class NettleAead final : public Aead {
 public:
  explicit NettleAead(std::span<const unsigned char, AES128_KEY_SIZE> key) {
    gcm_aes128_set_key(&gcm_, key.data());
  }
  ~NettleAead() override { explicit_bzero(&gcm_, sizeof gcm_); }

  bool Seal(const Nonce& nonce, std::string_view header, std::span<char> text) override {
    const size_t bytes = text.size() - kTagBytes;
    Begin(nonce, header);
    gcm_aes128_encrypt(&gcm_, bytes, AsOctets(text.data()), AsOctets(text.data()));
    gcm_aes128_digest(&gcm_, kTagBytes, AsOctets(&text[bytes]));
    return true;
  }

  bool Open(const Nonce& nonce, std::string_view header, std::string_view sealed,
            char* to) override {
    const size_t bytes = sealed.size() - kTagBytes;
    std::array<unsigned char, kTagBytes> tag;
    Begin(nonce, header);
    gcm_aes128_decrypt(&gcm_, bytes, AsOctets(to), AsOctets(sealed.data()));
    gcm_aes128_digest(&gcm_, tag.size(), tag.data());
    return memeql_sec(tag.data(), &sealed[bytes], tag.size()) != 0;
  }

 private:
  void Begin(const Nonce& nonce, std::string_view header) {
    gcm_aes128_set_iv(&gcm_, nonce.size(), nonce.data());
    gcm_aes128_update(&gcm_, header.size(), AsOctets(header.data()));
  }

  gcm_aes128_ctx gcm_;
};

}  // namespace

std::unique_ptr<Aead> MakeNettleAead(std::span<const unsigned char, 16> key) {
  return std::make_unique<NettleAead>(key);
}

}  // namespace appendfs
