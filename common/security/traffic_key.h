#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "common/security/aead.h"
#include "common/status.h"

namespace appendfs {

// Protects the records of one direction of a TLS 1.3 connection (RFC 8446, 5.2 and 7), as a
// kernel does that has taken a connection over from OpenSSL. One thread at a time.
class TrafficKey {
 public:
  static constexpr size_t kHeaderBytes = 5, kTagBytes = Aead::kTagBytes;
  static constexpr size_t kMostContentBytes = 16u << 10;
  enum class Type : uint8_t { kAlert = 21, kHandshake = 22, kData = 23 };

  // Of SHA-256, which all our cipher suites have.
  struct Secret {
    ~Secret();
    std::array<unsigned char, 32> bytes = {};
    bool is_known = false;
  };
  struct Content {
    Type type;
    size_t bytes;
  };

  // `cipher`: OpenSSL's number of it.
  static absl::StatusOr<TrafficKey> Of(int cipher, const Secret& secret);
  // Of the record with this header, all of it; none: it is no protected record.
  static std::optional<size_t> RecordBytes(std::string_view header);

  // Adds one record to `wire`. False, here and below: the key is of no use any more.
  [[nodiscard]] bool Seal(Type type, std::span<const std::string_view> pieces, std::string& wire);
  // `to` has room for what is between header and tag, and may be that very place. None: the record
  // is not the next one of the other side, and what `to` holds is nobody's.
  std::optional<Content> Open(std::string_view record, char* to);
  // Goes on with the next key.
  [[nodiscard]] bool Update();
  // Since the last key came.
  uint64_t records() const { return records_; }

 private:
  TrafficKey(int cipher, const Secret& secret) : cipher_(cipher), secret_(secret) {}
  bool Derive();
  Aead::Nonce NextNonce();
  Aead& AeadFor(size_t bytes);

  int cipher_;
  Secret secret_;
  Aead::Nonce iv_ = {};
  uint64_t records_ = 0;
  // The same cipher and key twice: the second, if there is one, is quicker for short records.
  std::unique_ptr<Aead> for_any_, for_short_;
};

}  // namespace appendfs
