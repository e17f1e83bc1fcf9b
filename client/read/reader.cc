#include "client/read/reader.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "client/read/no_cache_fill_scope.h"
#include "common/interruption.h"
#include "common/str_cat.h"
#include "common/util/backoff.h"

namespace appendfs {
namespace {

constexpr uint64_t kPieceBytes = 1ull << 20;
// Largest read that also asks the primary for the size.
constexpr uint64_t kFreshBytes = 1ull << 20;
constexpr Duration kPrimaryTimeout = std::chrono::seconds(1);
// The timeout of a read-ahead fetch. It can be long, because hedged reads replace a hung server
// much earlier.
constexpr Duration kPrefetchTimeout = std::chrono::seconds(30);
constexpr Duration kDeferredErrorTtl = std::chrono::seconds(1);
// The progress of a cold read extends its deadline by at most this, because a transfer that always
// breaks off shows progress too.
constexpr Duration kMaxColdFetchTime = std::chrono::minutes(10);
// Chunks per page. A read probably continues in the next chunks, while a search by time jumps.
constexpr uint32_t kReadPageChunks = 128, kLocatePageChunks = 16;

std::string PrimaryAddress(const v1::Chunk& chunk) {
  for (const v1::ServerAddress& replica : chunk.replicas())
    if (replica.server_id() == chunk.primary_id()) return replica.address();
  return "";
}

// Returns true if the chunk's length is in the master's log. Otherwise only its primary, if any,
// knows the length.
bool IsAtRest(const v1::Chunk& chunk) {
  return chunk.state() == v1::SEALED || chunk.state() == v1::PARKED;
}

// Returns the chunks and epochs of `pieces`. Replicas serve only committed bytes, which do not
// change within an epoch. If all replicas that had them are lost, other bytes may take their place,
// but only in a new epoch.
BlockCache::Origin OriginOf(const std::vector<Piece>& pieces) {
  BlockCache::Origin origin;
  for (const Piece& piece : pieces) {
    const std::pair of(ChunkHandle(piece.chunk.handle()), Epoch(piece.chunk.epoch()));
    if (origin.empty() || origin.back() != of) origin.push_back(of);
  }
  return origin;
}

// Returns the size of a file that has no chunks, or has its last chunk at rest.
uint64_t EndAtRest(const std::optional<v1::Chunk>& last) {
  return last ? last->base_offset() + last->length() : 0;
}

// Returns true for errors that a retry cannot fix.
bool IsFinal(const absl::Status& status) {
  Reason reason = ReasonOf(status);
  return reason == v1::NO_ENTRY || reason == v1::IS_DIRECTORY || reason == v1::INVALID ||
         reason == v1::WRONG_CLUSTER || reason == v1::VERSION_MISMATCH ||
         reason == v1::ACCESS_DENIED;
}

}  // namespace

void Reader::SetPlan(const v1::FilePlan& plan) {
  absl::MutexLock lock(&mutex_);
  chunks_.Merge(plan);
}

void Reader::Begin(const v1::Chunk& chunk, uint64_t size) {
  known_->Raise(size);
  std::shared_ptr<ReadaheadBlock> block;
  {
    absl::MutexLock lock(&mutex_);
    v1::FilePlan plan;
    *plan.add_chunks() = chunk;
    chunks_.Merge(plan);
    chunks_.Confirm(chunk, size);
    block = readahead_.Begin(size);
    last_read_ = shared_.clock.Monotonic();
  }
  if (block != nullptr) StartBlock(std::move(block));
}

bool Reader::KnowsSize() {
  v1::Chunk last;
  bool some = false;
  {
    absl::MutexLock lock(&mutex_);
    if (const v1::Chunk* known = chunks_.last()) {
      last = *known;
      some = true;
    }
  }
  const uint64_t before = known_->get();
  const std::optional<uint64_t> size = shared_.plans.SizeNow(inode_, some ? &last : nullptr);
  if (!size || *size < before) return false;  // only a server's response may lower the known size
  if (some && last.state() == v1::OPEN)
    Confirm(last, *size - last.base_offset(), before);
  else
    known_->Raise(*size);
  return true;
}

uint64_t Reader::Confirm(const v1::Chunk& tail, uint64_t length, uint64_t before) {
  {
    absl::MutexLock lock(&mutex_);
    chunks_.Confirm(tail, length);
  }
  return ApplyConfirmedSize(before, tail.base_offset() + length);
}

uint64_t Reader::ApplyConfirmedSize(uint64_t before, uint64_t size) {
  const uint64_t now = known_->ApplyConfirmed(before, size);
  if (now < before) {  // the file has shrunk, so prefetched blocks may be stale
    absl::MutexLock lock(&mutex_);
    readahead_.Clear();
  }
  return now;
}

std::optional<v1::Chunk> Reader::Tail() const {
  absl::MutexLock lock(&mutex_);
  const v1::Chunk* last = chunks_.last();
  if (last == nullptr || last->state() != v1::OPEN) return std::nullopt;
  return *last;
}

absl::StatusOr<Piece> Reader::Locate(uint64_t offset, bool refresh, Duration deadline) {
  APPENDFS_RETURN_IF_ERROR(refresh ? Refresh(offset, kLocatePageChunks, deadline).status()
                                   : LoadMissingPage(offset, 1, kLocatePageChunks, deadline));
  absl::MutexLock lock(&mutex_);
  APPENDFS_ASSIGN_OR_RETURN(std::vector<Piece> pieces,
                            chunks_.Cut(offset, 1, known_->get(), kPieceBytes));
  return std::move(pieces.front());
}

absl::StatusOr<std::optional<v1::Chunk>> Reader::Refresh(uint64_t offset, uint32_t limit,
                                                         Duration deadline) {
  v1::ChunkPage page;
  page.set_offset(offset);
  page.set_limit(limit);
  APPENDFS_ASSIGN_OR_RETURN(const v1::FilePlan plan, shared_.plans.GetPlan(inode_, page, deadline));
  absl::MutexLock lock(&mutex_);
  chunks_.Merge(plan);
  const v1::Chunk* last = chunks_.last();
  return last == nullptr ? std::nullopt : std::optional(*last);
}

absl::StatusOr<std::optional<v1::Chunk>> Reader::RefreshEnd(Duration deadline) {
  uint64_t offset = 0;
  {
    absl::MutexLock lock(&mutex_);
    if (const v1::Chunk* last = chunks_.last()) offset = last->base_offset();
  }
  return Refresh(offset, kReadPageChunks, deadline);
}

absl::Status Reader::LoadMissingPage(uint64_t offset, uint64_t length, uint32_t limit,
                                     Duration deadline) {
  uint64_t missing;
  {
    absl::MutexLock lock(&mutex_);
    missing = chunks_.FirstMissing(offset, offset + length);
  }
  return missing == offset + length ? absl::OkStatus() : Refresh(missing, limit, deadline).status();
}

absl::StatusOr<uint64_t> Reader::QuerySize(const v1::Chunk& tail, Duration deadline) {
  const uint64_t before = known_->get();
  auto waiter = std::make_shared<PendingAnswer<TailLength>>();
  const Duration until = std::min(deadline, shared_.clock.Monotonic() + kPrimaryTimeout);
  shared_.chunks.RequestLength(PrimaryAddress(tail),
                               {Tail::Of(tail), until, [waiter](absl::StatusOr<TailLength> length) {
                                  waiter->Set(std::move(length));
                                }});
  APPENDFS_ASSIGN_OR_RETURN(const TailLength length, waiter->Take());
  if (length.sealed)
    return MakeError(v1::CHUNK_SEALED, StrCat("chunk=", tail.handle(), " is sealed"));
  return Confirm(tail, length.length, before);
}

absl::StatusOr<uint64_t> Reader::Size(Duration deadline) {
  Backoff backoff = Backoff::ForReplicas();
  absl::Status error;
  while (true) {
    if (KnowsSize()) return known_->get();
    if (std::optional<v1::Chunk> tail = Tail()) {
      absl::StatusOr<uint64_t> end = QuerySize(*tail, deadline);
      if (end.ok()) return end;
      error = end.status();
    }
    APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
    const uint64_t before = known_->get();
    const absl::StatusOr<std::optional<v1::Chunk>> last = RefreshEnd(deadline);
    if (!last.ok()) {
      if (IsFinal(last.status())) return last.status();
      error = last.status();
    } else if (!*last || IsAtRest(**last)) {
      return ApplyConfirmedSize(before, EndAtRest(*last));
    }
    if (shared_.clock.Monotonic() >= deadline)
      return MakeError(
          v1::TIMED_OUT,
          StrCat("the end of inode=", inode_, " could not be confirmed: ",
                 error.ok() ? "its last chunk is being recovered" : FromAbsl(error.message())));
    backoff.Pause(deadline - shared_.clock.Monotonic());
  }
}

uint64_t Reader::SizeAtLeast() {
  v1::Chunk last;
  {
    absl::MutexLock lock(&mutex_);
    if (chunks_.last() == nullptr) return known_->get();
    last = *chunks_.last();
  }
  const Duration until = shared_.clock.Monotonic() + kPrimaryTimeout;
  v1::ReadRequest nothing;  // even an empty read returns the committed length
  nothing.set_handle(last.handle());
  nothing.set_grant(last.grant());
  std::vector<std::shared_ptr<PendingAnswer<ReadReply>>> answers;
  for (const v1::ServerAddress& replica : last.replicas()) {
    if (replica.address().empty()) continue;
    auto& answer = answers.emplace_back(std::make_shared<PendingAnswer<ReadReply>>());
    shared_.chunks.Read(
        replica.address(), nothing, until,
        [answer](absl::StatusOr<ReadReply> reply) { answer->Set(std::move(reply)); });
  }
  known_->Raise(last.base_offset());
  for (const auto& answer : answers)
    if (absl::StatusOr<ReadReply> reply = answer->Take(); reply.ok())
      known_->Raise(last.base_offset() + reply->committed_length);
  return known_->get();
}

absl::StatusOr<Buffer> Reader::Read(uint64_t offset, uint64_t length, Duration deadline) {
  if (length == 0) return Buffer();
  if (offset + length > known_->get() && !KnowsSize()) {
    if (std::optional<Buffer> bytes = ReadAtTail(offset, length, deadline))
      return *std::move(bytes);
    if (offset + length > known_->get()) APPENDFS_RETURN_IF_ERROR(Size(deadline).status());
  }
  uint64_t end = std::min(offset + length, known_->get());
  if (offset >= end) return Buffer();
  return ReadKnown(offset, end - offset, deadline);
}

// Fetches the data and the file size in one round trip, if the read lies in the tail and its
// primary responds. Otherwise returns nullopt, but may still update the known size.
std::optional<Buffer> Reader::ReadAtTail(uint64_t offset, uint64_t length, Duration deadline) {
  std::optional<v1::Chunk> tail = Tail();
  if (!tail || offset < tail->base_offset() || length > kFreshBytes) return std::nullopt;
  const uint64_t before = known_->get();
  auto waiter = std::make_shared<PendingAnswer<ReplicaReader::Fresh>>();
  Duration until = std::min(deadline, shared_.clock.Monotonic() + kPrimaryTimeout);
  shared_.replicas.FetchFresh(
      *tail, offset - tail->base_offset(), static_cast<uint32_t>(length), until,
      [waiter](absl::StatusOr<ReplicaReader::Fresh> fresh) { waiter->Set(std::move(fresh)); });
  absl::StatusOr<ReplicaReader::Fresh> fresh = waiter->Take();
  if (!fresh.ok()) return std::nullopt;
  const uint64_t size = Confirm(*tail, fresh->committed_length, before);
  uint64_t wanted = offset >= size ? 0 : std::min(length, size - offset);
  if (fresh->bytes.size() < wanted) return std::nullopt;
  return fresh->bytes.Slice(0, wanted);
}

// Reads a range below the known size. Each part comes from a read-ahead block, from the cache or
// from the replicas.
absl::StatusOr<Buffer> Reader::ReadKnown(uint64_t offset, uint64_t length, Duration deadline) {
  const Duration timeout = deadline - shared_.clock.Monotonic();
  // The read-ahead and the cache need the chunks too. ReadDirect retries and reports a failure.
  LoadMissingPage(offset, length, kReadPageChunks, deadline).IgnoreError();
  std::vector<std::shared_ptr<ReadaheadBlock>> fetch;
  std::vector<Readahead::Part> parts;
  {
    absl::MutexLock lock(&mutex_);
    last_read_ = shared_.clock.Monotonic();
    fetch = readahead_.OnRead(offset, length, known_->get());
    parts = readahead_.Cut(offset, offset + length);
  }
  for (auto& block : fetch) StartBlock(std::move(block));

  std::vector<Buffer> read;
  for (auto part = parts.begin(); part != parts.end();) {
    std::optional<Buffer> bytes = FetchedAhead(*part, timeout, deadline);
    if (!bytes) bytes = Cached(part->start, part->end - part->start);
    if (bytes) {
      read.push_back(*std::move(bytes));
      ++part;
      continue;
    }
    // Read the following parts too, up to the next one that has a read-ahead block.
    const auto next = std::find_if(part + 1, parts.end(),
                                   [](const auto& later) { return later.block != nullptr; });
    const uint64_t wanted = std::prev(next)->end - part->start;
    absl::StatusOr<Buffer> direct = ReadDirect(part->start, wanted, timeout, deadline);
    if (!direct.ok()) {
      if (read.empty()) return direct;
      DeferError(part->start, direct.status());
      break;
    }
    read.push_back(*std::move(direct));
    if (read.back().size() < wanted) break;
    part = next;
  }
  if (read.size() == 1) return std::move(read[0]);
  std::string all;
  all.reserve(length);
  for (const Buffer& bytes : read) all.append(bytes.view());
  return Buffer::From(std::move(all));
}

std::optional<Buffer> Reader::FetchedAhead(const Readahead::Part& part, Duration timeout,
                                           Duration& deadline) {
  if (part.block == nullptr) return std::nullopt;
  ReadaheadBlock& block = *part.block;
  absl::MutexLock lock(&mutex_);
  AwaitUnlessInterrupted(mutex_, absl::Condition(&block.ready),
                         deadline - shared_.clock.Monotonic(), shared_from_this());
  if (block.ready && block.data.ok())
    return block.data->Slice(part.start - block.start, part.end - part.start);
  if (block.ready && DetailOf(block.data.status()) == v1::Error::FETCHING)
    deadline = std::max(deadline, shared_.clock.Monotonic() + timeout);
  readahead_.Drop(block);
  return std::nullopt;
}

void Reader::DeferError(uint64_t offset, const absl::Status& error) {
  absl::MutexLock lock(&mutex_);
  deferred_error_ = {offset, error, shared_.clock.Monotonic() + kDeferredErrorTtl};
}

absl::Status Reader::TakeDeferredError(uint64_t offset) {
  absl::MutexLock lock(&mutex_);
  const DeferredError deferred = std::exchange(deferred_error_, {});
  const bool is_new = deferred.offset == offset && shared_.clock.Monotonic() < deferred.until;
  return is_new ? deferred.error : absl::OkStatus();
}

Reader::Fetched Reader::Fetch(uint64_t offset, uint64_t length, Duration deadline) {
  if (absl::Status loaded = LoadMissingPage(offset, 1, kReadPageChunks, deadline); !loaded.ok())
    return {0, std::move(loaded)};
  absl::StatusOr<std::vector<Piece>> pieces;
  {
    absl::MutexLock lock(&mutex_);
    if (const uint64_t missing = chunks_.FirstMissing(offset, offset + length); missing > offset)
      length = missing - offset;
    pieces = chunks_.Cut(offset, length, known_->get(), kPieceBytes);
  }
  if (!pieces.ok()) return {0, pieces.status()};
  const uint64_t handle = pieces->front().chunk.handle();
  auto waiter = std::make_shared<PendingAnswer<Buffer>>();
  shared_.replicas.Fetch(*std::move(pieces), deadline,
                         [waiter](absl::StatusOr<Buffer> bytes) { waiter->Set(std::move(bytes)); });
  return {handle, waiter->Take()};
}

absl::StatusOr<Buffer> Reader::ReadDirect(uint64_t offset, uint64_t length, Duration timeout,
                                          Duration& deadline) {
  APPENDFS_RETURN_IF_ERROR(TakeDeferredError(offset));
  Backoff backoff = Backoff::ForReplicas();
  std::string begin;      // bytes received by partial fetches
  absl::Status error;     // the last non-transient error, or else the first one
  bool is_short = false;  // the last fetch found fewer bytes than the known size
  const Duration latest = deadline + kMaxColdFetchTime;
  while (true) {
    Fetched fetched = Fetch(offset, length, deadline);
    if (fetched.bytes.ok()) {
      if (fetched.bytes->size() == length && begin.empty()) return std::move(fetched.bytes);
      begin.append(fetched.bytes->view());
      offset += fetched.bytes->size();
      length -= fetched.bytes->size();
      if (length == 0) return Buffer::From(std::move(begin));
      continue;
    }
    const absl::Status& failed = fetched.bytes.status();
    APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
    if (error.ok() || !IsTransient(failed)) error = failed;
    if (DetailOf(failed) == v1::Error::FETCHING)
      deadline = std::clamp(shared_.clock.Monotonic() + timeout, deadline, latest);
    if (shared_.clock.Monotonic() >= deadline) {
      error =
          MakeError(ReasonOf(error), StrCat("from offset ", offset, " on (chunk=", fetched.handle,
                                            "): ", FromAbsl(error.message())));
      if (begin.empty()) return error;
      DeferError(offset, error);
      return Buffer::From(std::move(begin));
    }
    // Replicas may have moved and chunks may have been sealed, so refresh the chunk list.
    const uint64_t before = known_->get();
    const absl::StatusOr<std::optional<v1::Chunk>> last =
        Refresh(offset, kReadPageChunks, deadline);
    if (IsFinal(last.status())) return last.status();
    // If the read is still short after a refresh, an operator may have discarded lost bytes.
    const bool was_short = std::exchange(is_short, HasReason(failed, v1::STALE_EPOCH));
    if (was_short && is_short && last.ok()) {
      const uint64_t end = FindEnd(*last, before, deadline);
      if (offset >= end) return Buffer::From(std::move(begin));
      length = std::min(length, end - offset);
    }
    backoff.Pause(deadline - shared_.clock.Monotonic());
  }
}

uint64_t Reader::FindEnd(const std::optional<v1::Chunk>& last, uint64_t before, Duration deadline) {
  if (!last || IsAtRest(*last)) return ApplyConfirmedSize(before, EndAtRest(last));
  if (last->state() == v1::OPEN) (void)QuerySize(*last, deadline);
  return known_->get();
}

std::optional<Buffer> Reader::Cached(uint64_t offset, uint64_t length) {
  const uint64_t start = offset / kReadaheadBlock * kReadaheadBlock;
  std::optional<BlockCache::Block> block =
      shared_.cache.Find(inode_, start, shared_.clock.Monotonic());
  if (!block || offset + length > start + block->bytes.size()) return std::nullopt;
  absl::StatusOr<std::vector<Piece>> pieces;
  {
    absl::MutexLock lock(&mutex_);
    pieces = chunks_.Cut(start, block->bytes.size(), known_->get(), kPieceBytes);
  }
  if (!pieces.ok() || OriginOf(*pieces) != block->origin) return std::nullopt;
  // Unless the chunk is at rest or still the tail, these bytes may since have been discarded and
  // replaced by other appends.
  const Piece& last = pieces->back();
  const bool at_rest = IsAtRest(last.chunk) && last.offset + last.length <= last.chunk.length();
  if (!at_rest && !shared_.plans.IsTail(inode_, last.chunk)) return std::nullopt;
  return block->bytes.Slice(offset - start, length);
}

void Reader::StartBlock(std::shared_ptr<ReadaheadBlock> block) {
  if (std::optional<Buffer> cached = Cached(block->start, block->end - block->start)) {
    absl::MutexLock lock(&mutex_);
    block->data = *std::move(cached);
    block->ready = true;
    return;
  }
  absl::StatusOr<std::vector<Piece>> pieces;
  {
    absl::MutexLock lock(&mutex_);
    pieces = chunks_.Cut(block->start, block->end - block->start, known_->get(), kPieceBytes);
    if (!pieces.ok()) {
      block->data = pieces.status();
      block->ready = true;
      return;
    }
  }
  BlockCache::Origin origin = OriginOf(*pieces);
  shared_.replicas.Fetch(
      *std::move(pieces), shared_.clock.Monotonic() + kPrefetchTimeout,
      [self = shared_from_this(), block, fills_cache = !NoCacheFillScope::IsActive(),
       origin = std::move(origin)](absl::StatusOr<Buffer> bytes) mutable {
        if (bytes.ok() && bytes->size() < block->end - block->start)
          bytes = MakeError(v1::UNREACHABLE, "only part of the read-ahead block was received");
        if (bytes.ok() && fills_cache)
          self->shared_.cache.Insert(self->inode_, block->start, {std::move(origin), *bytes},
                                     self->shared_.clock.Monotonic());
        absl::MutexLock lock(&self->mutex_);
        block->data = std::move(bytes);
        block->ready = true;
      });
}

void Reader::DropIdleBlocks(Duration idle_since) {
  absl::MutexLock lock(&mutex_);
  if (last_read_ < idle_since) readahead_.Clear();
}

}  // namespace appendfs
