#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string_view>

#include "chunkserver/store/chunk_store.h"
#include "common/clock.h"
#include "common/security/grant.h"
#include "common/security/subject.h"
#include "common/status.h"
#include "proto/search.pb.h"

namespace appendfs {

// Determines what a guest (a restricted client) may do with a local chunk, from the grant (a
// capability token) that the guest presents; see common/security/grant.h. Thread-safe. Owned by the
// process, and must outlive its links.
class GrantVerifier {
 public:
  // `request_keys` is called when a grant is signed with a newer key than any that this server has.
  // It may be called on any thread, at most ten times a second, and must not block.
  GrantVerifier(const GrantKeyring& keys, const ChunkStore& store, const Clock& clock,
                std::function<void()> request_keys);

  // Returns the number of the newest signing key. Results of Verify may be cached until it changes.
  uint64_t newest_key() const { return keys_.newest(); }
  // Returns the contents of the grant. Fails with ACCESS_DENIED if it was issued to another guest
  // or for another file, and with GRANT_OUTDATED if this server does not have its key. Any other
  // error is the reason why the chunk cannot be used on this server.
  absl::StatusOr<Grant> Verify(const Subject& guest, std::string_view grant, ChunkHandle chunk);
  // Like Verify, for a chunk that this server does not have. Returns the file that the grant lets
  // the guest read. The caller must check that the chunk belongs to it.
  absl::StatusOr<InodeId> ReadableFile(const Subject& guest, std::string_view grant,
                                       ChunkHandle chunk);
  // Returns OK if a master has given this list of chunks to the guest.
  absl::Status VerifyList(const Subject& guest, const v1::Sift& sift) {
    return Open(guest, sift.grant(), ChunkHandle(), sift.chunks()).status();
  }

 private:
  absl::StatusOr<Grant> Open(const Subject& guest, std::string_view grant, ChunkHandle chunk,
                             std::string_view covered = "");
  static absl::Status Denial(const Subject& guest, ChunkHandle chunk, std::string_view problem);
  void RequestKeys();

  const GrantKeyring& keys_;
  const ChunkStore& store_;
  const Clock& clock_;
  const std::function<void()> request_keys_;
  std::atomic<Duration> next_key_request_{Duration::min()};
};

}  // namespace appendfs
