#include "client/meta/file_status.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "common/interruption.h"
#include "common/str_cat.h"
#include "common/util/backoff.h"

namespace appendfs {
namespace {

constexpr Duration kLengthTimeout = std::chrono::seconds(1);

bool IsSame(const v1::Chunk& one, const v1::Chunk& other) {
  return one.handle() == other.handle() && one.epoch() == other.epoch() &&
         one.state() == other.state();
}

// Returns the address of the tail's primary, or null if there is none or it is not connected.
const std::string* PrimaryOf(const v1::Chunk& tail) {
  if (tail.state() != v1::OPEN) return nullptr;
  for (const v1::ServerAddress& replica : tail.replicas())
    if (replica.server_id() == tail.primary_id() && !replica.address().empty())
      return &replica.address();
  return nullptr;
}

}  // namespace

FileStatus ToFileStatus(const v1::Entry& entry, const std::optional<TailLength>& tail) {
  const v1::Attributes& attributes = entry.attributes();
  FileStatus status;
  status.inode = InodeId(attributes.inode());
  status.type = attributes.type();
  status.mode = attributes.mode();
  status.nlink = attributes.nlink();
  status.uid = attributes.uid();
  status.gid = attributes.gid();
  status.size = attributes.sealed_bytes();
  status.atime_ns = attributes.atime_ns();
  status.mtime_ns = attributes.mtime_ns();
  status.ctime_ns = attributes.ctime_ns();
  status.growing = entry.has_tail();
  status.rotated = attributes.rotated();
  status.log = InodeId(attributes.log_id());
  status.log_offset = attributes.log_offset();
  status.log_time_ns = attributes.log_time_ns();
  status.delay_seconds = attributes.delay_seconds();
  status.log_delay_seconds = attributes.log_delay_seconds();
  status.delay_covers = attributes.rotated() ? UINT64_MAX : attributes.sealed_bytes();
  if (!tail) return status;
  status.size = std::max(status.size, entry.tail().base_offset() + tail->length);
  bool was_set = attributes.mtime_set_ns() != 0;
  if (was_set && tail->mtime_ns > attributes.mtime_set_ns())
    status.mtime_ns = tail->mtime_ns;
  else if (!was_set)
    status.mtime_ns = std::max(status.mtime_ns, tail->mtime_ns);
  status.ctime_ns = std::max(status.ctime_ns, tail->mtime_ns);
  return status;
}

FileStatus StatusAtMaster(const v1::Entry& entry) {
  const bool is_final = entry.attributes().rotated() && entry.tail().length() != 0;
  if (entry.tail().state() != v1::PARKED && !is_final) return ToFileStatus(entry, std::nullopt);
  FileStatus status = ToFileStatus(entry, TailLength{.length = entry.tail().length()});
  status.growing = false;
  return status;
}

FileStatus WithLaterLength(FileStatus listed, const FileStatus& later) {
  listed.size = later.size;
  listed.doubtful_size = later.doubtful_size;
  listed.growing = later.growing;
  listed.mtime_ns = later.mtime_ns;
  listed.ctime_ns = later.ctime_ns;
  return listed;
}

v1::Entry EntryOfPlan(const v1::FilePlan& plan) {
  v1::Entry entry;
  *entry.mutable_attributes() = plan.attributes();
  if (!plan.chunks().empty() && plan.chunks().rbegin()->state() != v1::SEALED)
    *entry.mutable_tail() = *plan.chunks().rbegin();
  return entry;
}

// A pending request for one tail's length.
struct StatusResolver::PendingLength {
  explicit PendingLength(const v1::Chunk& tail) : handle(tail.handle()), epoch(tail.epoch()) {}
  const uint64_t handle, epoch;
  const std::shared_ptr<PendingAnswer<TailLength>> length =
      std::make_shared<PendingAnswer<TailLength>>();
};

std::vector<std::shared_ptr<StatusResolver::PendingLength>> StatusResolver::RequestLengths(
    const std::vector<const v1::Chunk*>& tails, Duration deadline,
    const LengthPrefetcher::ByPrimary& ahead) {
  deadline = std::min(deadline, clock_.Monotonic() + kLengthTimeout);
  std::vector<std::shared_ptr<PendingLength>> pending_lengths;
  std::map<std::string, std::vector<LengthRequest>> by_primary;
  for (const v1::Chunk* tail : tails) {
    const std::string* primary = tail == nullptr ? nullptr : PrimaryOf(*tail);
    pending_lengths.push_back(primary == nullptr ? nullptr
                                                 : std::make_shared<PendingLength>(*tail));
    if (primary == nullptr) continue;
    by_primary[*primary].push_back(
        {Tail::Of(*tail), deadline,
         [pending = pending_lengths.back()->length](absl::StatusOr<TailLength> length) {
           pending->Set(std::move(length));
         }});
  }
  for (const auto& [primary, others] : ahead)
    for (const Tail& tail : others) by_primary[primary].push_back({tail, deadline, nullptr});
  for (auto& [primary, requested] : by_primary)
    chunks_.RequestLengths(primary, std::move(requested));
  return pending_lengths;
}

std::optional<TailLength> StatusResolver::LengthNow(const v1::Chunk& tail) const {
  const std::string* primary = PrimaryOf(tail);
  return primary == nullptr ? std::nullopt : chunks_.FindLength(*primary, Tail::Of(tail)).length;
}

std::optional<TailLength> StatusResolver::FindOrPrefetch(const v1::Chunk& tail,
                                                         LengthPrefetcher::ByPrimary& ahead) {
  const std::string* primary = PrimaryOf(tail);
  if (primary == nullptr) return std::nullopt;
  const TailLengthCache::Found found = chunks_.FindLength(*primary, Tail::Of(tail));
  const ChunkHandle handle(tail.handle());
  absl::MutexLock lock(&mutex_);
  if (found.length) prefetcher_.OnHit(handle);
  if (found.in_flight || (found.length && !found.aging)) return found.length;
  ahead = prefetcher_.PrefetchWith(handle, clock_.Monotonic());
  // Renew the lease on the cached length before it expires.
  if (found.length) ahead[*primary].push_back(Tail::Of(tail));
  return found.length;
}

std::optional<uint64_t> StatusResolver::SizeNow(InodeId inode, const v1::Chunk* last) const {
  const std::optional<v1::Entry> cached = find_cached_(inode);
  if (!cached) return std::nullopt;
  if (!cached->has_tail()) {
    const uint64_t size = cached->attributes().sealed_bytes();
    const uint64_t known = last == nullptr ? 0 : last->base_offset() + last->length();
    const bool settled = last == nullptr || last->state() == v1::SEALED;
    return settled && known == size ? std::optional(size) : std::nullopt;
  }
  const v1::Chunk& tail = cached->tail();
  if (last == nullptr || !IsSame(tail, *last)) return std::nullopt;
  if (tail.state() == v1::PARKED) return tail.base_offset() + tail.length();
  const std::optional<TailLength> length = LengthNow(tail);
  return length ? std::optional(tail.base_offset() + length->length) : std::nullopt;
}

bool StatusResolver::IsTail(InodeId inode, const v1::Chunk& chunk) const {
  const std::optional<v1::Entry> cached = find_cached_(inode);
  return cached && cached->has_tail() && IsSame(cached->tail(), chunk);
}

auto StatusResolver::SingleChunkNow(InodeId inode) const -> std::optional<SingleChunk> {
  const std::optional<v1::Entry> cached = find_cached_(inode);
  if (!cached || !cached->has_tail() || cached->tail().base_offset() > 0) return std::nullopt;
  const v1::Chunk& chunk = cached->tail();
  if (chunk.state() == v1::PARKED) return SingleChunk{chunk, chunk.length()};
  const std::optional<TailLength> length = LengthNow(chunk);
  return length ? std::optional(SingleChunk{chunk, length->length}) : std::nullopt;
}

void StatusResolver::Listed(const std::vector<v1::Entry>& entries) {
  std::vector<LengthPrefetcher::Listed> page;
  for (const v1::Entry& entry : entries)
    if (const std::string* primary = entry.has_tail() ? PrimaryOf(entry.tail()) : nullptr)
      page.push_back({*primary, Tail::Of(entry.tail())});
  absl::MutexLock lock(&mutex_);
  prefetcher_.Add(page);
}

FileStatus StatusResolver::AsKnown(const v1::Entry& entry) const {
  if (entry.has_tail() && entry.tail().state() == v1::PARKED)
    return Merge(entry, TailLength{.length = entry.tail().length()});
  return Merge(entry, std::nullopt);
}

std::optional<FileStatus> StatusResolver::AllButSize(InodeId inode) const {
  const std::optional<v1::Entry> cached = find_cached_(inode);
  if (!cached || !cached->has_tail() || cached->tail().state() != v1::OPEN ||
      LengthNow(cached->tail()))
    return std::nullopt;
  return AsKnown(*cached);
}

FileStatus StatusResolver::Merge(const v1::Entry& entry, const std::optional<TailLength>& tail,
                                 uint64_t seen) const {
  FileStatus status = ToFileStatus(entry, tail);
  if (status.type != v1::REGULAR) return status;
  if (const std::shared_ptr<KnownSize> known = known_(status.inode)) {
    const uint64_t size = known->ApplyConfirmed(seen, status.size);
    status.doubtful_size = size > status.size;
    status.size = size;
  }
  return status;
}

absl::StatusOr<FileStatus> StatusResolver::Finish(v1::Entry entry,
                                                  std::shared_ptr<PendingLength> pending_length,
                                                  Duration deadline, uint64_t seen) {
  Backoff backoff = Backoff::ForReplicas();
  absl::Status error;
  while (true) {
    if (!entry.has_tail()) return Merge(entry, std::nullopt, seen);
    if (entry.tail().state() == v1::PARKED)
      return Merge(entry, TailLength{.length = entry.tail().length()}, seen);
    if (pending_length != nullptr && pending_length->handle == entry.tail().handle() &&
        pending_length->epoch == entry.tail().epoch()) {
      absl::StatusOr<TailLength> length = pending_length->length->Take();
      if (length.ok() && !length->sealed) return Merge(entry, *length, seen);
      error = length.status();
    }
    APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
    // The tail is being recovered, or the master's view of its primary is not yet up to date.
    Duration now = clock_.Monotonic();
    if (now >= deadline)
      return MakeError(
          v1::TIMED_OUT,
          StrCat("the size of inode=", entry.attributes().inode(), " could not be confirmed: ",
                 error.ok() ? "its last chunk is being recovered" : FromAbsl(error.message())));
    if (!backoff.Pause(deadline - now)) return InterruptionStatus();
    APPENDFS_ASSIGN_OR_RETURN(entry, get_(InodeId(entry.attributes().inode()), deadline));
    pending_length = entry.has_tail() ? RequestLength(entry.tail(), deadline) : nullptr;
  }
}

absl::StatusOr<FileStatus> StatusResolver::Get(InodeId inode,
                                               const std::optional<v1::Chunk>& likely_tail,
                                               Duration deadline) {
  const std::shared_ptr<KnownSize> of_open_file = known_(inode);
  const uint64_t seen = of_open_file == nullptr ? 0 : of_open_file->get();
  const auto cached = find_cached_(inode);
  if (cached && (!cached->has_tail() || cached->tail().state() == v1::PARKED)) {
    const uint64_t size = cached->has_tail()
                              ? cached->tail().base_offset() + cached->tail().length()
                              : cached->attributes().sealed_bytes();
    // Only a fresh response from the master may lower a size that this client has seen.
    if (size >= seen) return AsKnown(*cached);
  } else if (cached) {
    LengthPrefetcher::ByPrimary ahead;
    const std::optional<TailLength> known = FindOrPrefetch(cached->tail(), ahead);
    const auto pending_length =
        RequestLengths({known ? nullptr : &cached->tail()}, deadline, ahead).front();
    if (known) return Merge(*cached, *known, seen);
    if (pending_length != nullptr) {
      absl::StatusOr<TailLength> length = pending_length->length->Take();
      if (length.ok() && !length->sealed) return Merge(*cached, *length, seen);
    }
    // The cached tail no longer takes appends, which the master does not have to announce.
  }
  std::shared_ptr<PendingLength> pending_length;
  if (likely_tail) pending_length = RequestLength(*likely_tail, deadline);
  APPENDFS_ASSIGN_OR_RETURN(v1::Entry entry, get_(inode, deadline));
  bool requested = pending_length != nullptr && entry.has_tail() &&
                   entry.tail().handle() == pending_length->handle &&
                   entry.tail().epoch() == pending_length->epoch;
  if (!requested && entry.has_tail()) pending_length = RequestLength(entry.tail(), deadline);
  return Finish(std::move(entry), std::move(pending_length), deadline, seen);
}

absl::StatusOr<FileStatus> StatusResolver::Complete(const v1::Entry& entry, Duration deadline) {
  if (!entry.has_tail()) return Merge(entry, std::nullopt);
  return Finish(entry, RequestLength(entry.tail(), deadline), deadline);
}

std::vector<absl::StatusOr<FileStatus>> StatusResolver::CompleteAll(
    const std::vector<v1::Entry>& entries, Duration deadline) {
  std::vector<const v1::Chunk*> tails;
  for (const v1::Entry& entry : entries)
    tails.push_back(entry.has_tail() ? &entry.tail() : nullptr);
  std::vector<std::shared_ptr<PendingLength>> pending_lengths = RequestLengths(tails, deadline);
  std::vector<absl::StatusOr<FileStatus>> all;
  for (size_t i = 0; i < entries.size(); ++i) {
    auto& status = all.emplace_back(Finish(entries[i], std::move(pending_lengths[i]), deadline));
    if (status.ok()) *status = WithLaterLength(StatusAtMaster(entries[i]), *status);
  }
  return all;
}

std::vector<absl::StatusOr<FileStatus>> StatusResolver::CompleteUnchanged(
    const std::vector<v1::Entry>& entries) {
  std::vector<const v1::Chunk*> tails;
  for (const v1::Entry& entry : entries)
    tails.push_back(entry.has_tail() ? &entry.tail() : nullptr);
  const Duration now = clock_.Monotonic();
  const auto pending_lengths = RequestLengths(tails, now + kLengthTimeout);
  std::vector<absl::StatusOr<FileStatus>> all;
  for (size_t i = 0; i < entries.size(); ++i)
    all.push_back(Finish(entries[i], pending_lengths[i], /*deadline=*/now));
  return all;
}

}  // namespace appendfs
