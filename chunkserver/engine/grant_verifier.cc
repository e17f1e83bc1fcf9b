#include "chunkserver/engine/grant_verifier.h"

#include <chrono>
#include <utility>

#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr Duration kKeyRequestInterval = std::chrono::milliseconds(100);

}  // namespace

GrantVerifier::GrantVerifier(const GrantKeyring& keys, const ChunkStore& store, const Clock& clock,
                             std::function<void()> request_keys)
    : keys_(keys), store_(store), clock_(clock), request_keys_(std::move(request_keys)) {}

absl::Status GrantVerifier::Denial(const Subject& guest, ChunkHandle chunk,
                                   std::string_view problem) {
  return MakeError(v1::ACCESS_DENIED, StrCat("chunk=", chunk, ": the grant presented by guest ",
                                             guest.name, " is ", problem));
}

absl::StatusOr<Grant> GrantVerifier::Open(const Subject& guest, std::string_view grant,
                                          ChunkHandle chunk, std::string_view covered) {
  absl::StatusOr<Grant> claims = keys_.Open(grant, covered);
  if (HasReason(claims.status(), v1::GRANT_OUTDATED) && GrantKeyNumber(grant) > keys_.newest())
    RequestKeys();
  if (claims.ok() && claims->guest != guest.number) return Denial(guest, chunk, "for another host");
  return claims;
}

absl::StatusOr<Grant> GrantVerifier::Verify(const Subject& guest, std::string_view grant,
                                            ChunkHandle chunk) {
  APPENDFS_ASSIGN_OR_RETURN(const Grant claims, Open(guest, grant, chunk));
  APPENDFS_ASSIGN_OR_RETURN(const ReplicaState replica, store_.State(chunk));
  if (replica.damaged)
    return MakeError(v1::REPLICA_DAMAGED, StrCat("chunk=", chunk, ": ", replica.damage));
  if (claims.inode != replica.identity.inode) return Denial(guest, chunk, "for another file");
  return claims;
}

absl::StatusOr<InodeId> GrantVerifier::ReadableFile(const Subject& guest, std::string_view grant,
                                                    ChunkHandle chunk) {
  APPENDFS_ASSIGN_OR_RETURN(const Grant claims, Open(guest, grant, chunk));
  if (claims.rights < v1::RIGHTS_READ) return Denial(guest, chunk, "not for reading");
  return claims.inode;
}

void GrantVerifier::RequestKeys() {
  const Duration now = clock_.Monotonic();
  Duration next = next_key_request_.load();
  if (now >= next && next_key_request_.compare_exchange_strong(next, now + kKeyRequestInterval))
    request_keys_();
}

}  // namespace appendfs
