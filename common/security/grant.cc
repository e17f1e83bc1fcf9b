#include "common/security/grant.h"

#include <algorithm>
#include <optional>

#include "common/security/secrets.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// A grant is a truncated HMAC, followed by five varints: the key's number, the guest, the client,
// the inode and the rights.
constexpr size_t kMacBytes = 16;

void AddVarint(uint64_t number, std::string& text) {
  for (; number >= 0x80; number >>= 7) text += static_cast<char>(number | 0x80);
  text += static_cast<char>(number);
}

std::optional<uint64_t> TakeVarint(std::string_view& text) {
  uint64_t number = 0;
  for (int shift = 0; shift < 64 && !text.empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(text.front());
    text.remove_prefix(1);
    number |= uint64_t{byte & 0x7fu} << shift;
    if (byte < 0x80) return number;
  }
  return std::nullopt;
}

// The five varints of `content` show where it ends, so no other pair has the same bytes.
std::string MacOf(std::string_view content, std::string_view covered, const v1::GrantKey& key) {
  return HmacSha256(key.key(), StrCat(content, covered)).substr(0, kMacBytes);
}

// Returns the signed part of a grant, which is everything after the HMAC.
std::string_view ContentOf(std::string_view grant) {
  return grant.substr(std::min(kMacBytes, grant.size()));
}

uint64_t NewestOf(const v1::GrantKeys& keys) {
  return keys.keys().empty() ? 0 : keys.keys().rbegin()->number();
}

}  // namespace

std::string SignGrant(const Grant& grant, const v1::GrantKey& key, std::string_view covered) {
  std::string content;
  for (const uint64_t number : {key.number(), grant.guest, grant.client.value(),
                                grant.inode.value(), static_cast<uint64_t>(grant.rights)})
    AddVarint(number, content);
  return MacOf(content, covered, key) + content;
}

uint64_t GrantKeyNumber(std::string_view grant) {
  std::string_view content = ContentOf(grant);
  return TakeVarint(content).value_or(0);
}

void GrantKeyring::Set(const v1::GrantKeys& keys) {
  absl::MutexLock lock(&mutex_);
  if (NewestOf(keys) > NewestOf(keys_)) keys_ = keys;
}

void GrantKeyring::Clear() {
  absl::MutexLock lock(&mutex_);
  keys_.Clear();
}

v1::GrantKeys GrantKeyring::keys() const {
  absl::MutexLock lock(&mutex_);
  return keys_;
}

uint64_t GrantKeyring::newest() const {
  absl::MutexLock lock(&mutex_);
  return NewestOf(keys_);
}

absl::StatusOr<Grant> GrantKeyring::Open(std::string_view grant, std::string_view covered) const {
  if (grant.empty())
    return MakeError(v1::ACCESS_DENIED,
                     "a guest needs a master's grant (capability token) for each file, but this "
                     "request has none");
  const std::string_view mac = grant.substr(0, kMacBytes), content = ContentOf(grant);
  std::string_view rest = content;
  const std::optional<uint64_t> number = TakeVarint(rest), guest = TakeVarint(rest),
                                client = TakeVarint(rest), inode = TakeVarint(rest),
                                rights = TakeVarint(rest);
  absl::Status invalid = MakeError(v1::ACCESS_DENIED, "this grant was not signed by a master");
  // An overlong varint fails without consuming all the text, so later fields may still parse. Check
  // each one.
  if (!number || !guest || !client || !inode || !rights || !rest.empty()) return invalid;
  if (*rights > v1::Rights_MAX || !v1::Rights_IsValid(static_cast<int>(*rights))) return invalid;

  absl::MutexLock lock(&mutex_);
  const auto key = std::ranges::find(keys_.keys(), *number, &v1::GrantKey::number);
  if (key == keys_.keys().end())
    return MakeError(
        v1::GRANT_OUTDATED,
        StrCat("this grant is signed with key ", *number, ", but the newest key on this server is ",
               NewestOf(keys_), ": request a new grant from the master"));
  if (!ConstantTimeEquals(MacOf(content, covered, *key), mac)) return invalid;
  return Grant{*guest, ClientId(*client), InodeId(*inode), static_cast<v1::Rights>(*rights)};
}

}  // namespace appendfs
