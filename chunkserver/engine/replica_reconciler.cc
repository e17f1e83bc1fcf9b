#include "chunkserver/engine/replica_reconciler.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "chunkserver/core/time_index.h"
#include "chunkserver/engine/chunk_fetcher.h"
#include "chunkserver/engine/replica_sha256.h"
#include "common/planted.h"
#include "common/str_cat.h"
#include "common/util/crc32c.h"
#include "common/wait.h"

namespace appendfs {
namespace {

// Fetches the time index of the first `length` bytes of another server's replica, without the
// stamps before the offset `stamps_from`. Returns NOT_SUPPORTED if the fetcher has no time indexes.
absl::StatusOr<TimeIndex> FetchTimeIndex(ChunkFetcher& fetcher, const std::string& address,
                                         ChunkHandle handle, Epoch epoch, uint64_t length,
                                         uint64_t stamps_from) {
  v1::TimeIndexRequest request;
  request.set_handle(handle.value());
  request.set_epoch(epoch.value());
  request.set_known_length(length);
  request.set_limit(UINT32_MAX);
  TimeIndex index;
  for (uint64_t at = 0; at < length; at = index.length()) {
    const bool with_stamps = at >= stamps_from;
    request.set_offset(at);
    request.set_stamps_end(with_stamps ? length : 0);
    const absl::StatusOr<v1::TimeIndexResponse> page = fetcher.FetchTimes(address, request);
    APPENDFS_RETURN_IF_ERROR(page.status());
    uint64_t end = page->begin();
    // A server whose sidecar has become unreadable reports one inexact span from the chunk's start.
    if (end < at && !page->exact().empty() &&
        page->exact(0) != TimeCursor(index).ArrivalAt(at - 1).exact)
      return MakeError(v1::NOT_READY, StrCat("chunk=", handle, ": the time index on ", address,
                                             " has changed during the copy"));
    for (int i = 0; i < page->lengths_size() && i < page->seconds_size() && i < page->exact_size();
         ++i) {
      end += page->lengths(i);
      index.Extend(end, page->seconds(i), page->exact(i),
                   i < page->written_ms_size() ? page->written_ms(i) : kNoStamp);
    }
    if (!with_stamps) index.TruncateTo(stamps_from);
    if (index.length() <= at)
      return MakeError(v1::NOT_READY, StrCat("chunk=", handle, ": the time index on ", address,
                                             " ends at ", at, " of ", length, " bytes"));
  }
  index.TruncateTo(length);
  return index;
}

// Returns true if the two indexes have different exact times for some byte. Stamps are compared
// only from the offset `stamps_from` on.
bool TimesConflict(const TimeIndex& one, const TimeIndex& other, uint64_t stamps_from) {
  TimeCursor ours(one), theirs(other);
  for (uint64_t at = 0; at < std::min(one.length(), other.length());) {
    const TimeIndex::Span a = at < stamps_from ? ours.ArrivalAt(at) : ours.At(at);
    const TimeIndex::Span b = theirs.At(at);
    if ((a.exact && b.exact && a.second != b.second) ||
        (std::min(a.written_ms, b.written_ms) > kLostStamp && a.written_ms != b.written_ms))
      return true;
    at = std::min(a.end, b.end);
  }
  return false;
}

// Returns true for the index of a replica with an unreadable sidecar, which is one inexact span, or
// with damaged stamps.
bool LacksTimes(const TimeIndex& times) {
  return (times.span_count() == 1 && !times.spans().front().exact) ||
         times.delay_seconds() == kUnknownDelay;
}

}  // namespace

// Ensures that only one command at a time works on a chunk. A second command fails instead of
// waiting, because the first may take long and other commands need the thread.
class ReplicaReconciler::ChunkTryLock {
 public:
  ChunkTryLock(ReplicaReconciler& owner, ChunkHandle handle) : owner_(owner), handle_(handle) {
    absl::MutexLock lock(&owner_.mutex_);
    acquired_ = owner_.busy_.insert(handle_).second;
  }
  ~ChunkTryLock() {
    if (!acquired_) return;
    absl::MutexLock lock(&owner_.mutex_);
    owner_.busy_.erase(handle_);
  }
  bool acquired() const { return acquired_; }

 private:
  ReplicaReconciler& owner_;
  const ChunkHandle handle_;
  bool acquired_ = false;
};

ReplicaReconciler::ReplicaReconciler(Engine& engine, ChunkStore& store, ChunkFetcher& fetcher)
    : engine_(engine), store_(store), fetcher_(fetcher) {}

absl::StatusOr<uint32_t> ReplicaReconciler::Conform(ConformCommand command) {
  // The capacity matters only if an open replica is created here. The master does not send the
  // chunk's capacity.
  command.identity.capacity = std::max(command.length, kDefaultChunkBytes);
  const ChunkTryLock chunk_lock(*this, command.identity.handle);
  if (!chunk_lock.acquired())
    return MakeError(v1::NOT_READY, StrCat("chunk=", command.identity.handle,
                                           ": an earlier command for this chunk is still running"));
  return ConformLocked(command);
}

size_t ReplicaReconciler::CountStalled() const {
  std::vector<ChunkHandle> busy;
  {
    absl::MutexLock lock(&mutex_);
    busy.assign(busy_.begin(), busy_.end());
  }
  return static_cast<size_t>(
      std::ranges::count_if(busy, [this](ChunkHandle handle) { return store_.IsStalled(handle); }));
}

absl::StatusOr<uint32_t> ReplicaReconciler::ConformLocked(const ConformCommand& command) {
  const ChunkHandle handle = command.identity.handle;
  absl::StatusOr<ReplicaState> state = store_.State(handle);
  if (!state.ok() && !HasReason(state.status(), v1::UNKNOWN_CHUNK)) return state.status();
  if (!state.ok() || state->damaged) {
    if (state.ok() && !command.seal)
      return MakeError(v1::REPLICA_DAMAGED, StrCat("chunk=", handle, ": ", state->damage));
    return command.salvage ? Salvage(command) : Rebuild(command);
  }
  if (command.epoch < state->epoch)
    return MakeError(v1::STALE_EPOCH, StrCat("chunk=", handle, " has promised epoch=", state->epoch,
                                             ", not ", command.epoch));
  if (state->sealed) {
    // Either the command is a retry, or this replica was found to differ from the others.
    if (state->durable_length == command.length) {
      absl::StatusOr<uint32_t> crc = store_.PrefixCrc32c(handle, command.length);
      if (crc.ok() && (!command.check_crc || *crc == command.crc32c)) {
        APPENDFS_ASSIGN_OR_RETURN(const bool fits, HasSha256(command));
        if (fits) return crc;
      }
    }
    return Replace(command);
  }

  // Fence first, so that no batch of an older epoch is accepted from here on.
  Latch fenced;
  absl::StatusOr<ReplicaState> promised;
  engine_.commands().Fence(handle, command.epoch, [&](absl::StatusOr<ReplicaState> now) {
    promised = std::move(now);
    fenced.Count();
  });
  fenced.Wait();
  if (!promised.ok()) return promised.status();
  const uint64_t held = promised->durable_length;
  if (command.check_crc && held >= command.length) {
    absl::StatusOr<uint32_t> crc = store_.PrefixCrc32c(handle, command.length);
    // The replica is temporarily unreadable, which does not mean that it is damaged.
    if (HasReason(crc.status(), v1::NOT_READY)) return crc.status();
    if (!crc.ok() || *crc != command.crc32c) {
      LOG(WARNING) << "chunk=" << handle << " epoch=" << command.epoch
                   << " differs from the other replicas in its first " << command.length
                   << " bytes; replacing it with a new copy";
      return Replace(command);
    }
  }
  return ConformPresent(command, *promised);
}

// Conforms an open replica that has promised the command's epoch.
absl::StatusOr<uint32_t> ReplicaReconciler::ConformPresent(const ConformCommand& command,
                                                           const ReplicaState& state) {
  const ChunkHandle handle = command.identity.handle;
  const uint64_t held = state.durable_length;
  // A copy from an abandoned recovery can pass the checksum: the chunk has continued without its
  // last batches, and their clients have sent them again. Only the append times differ then.
  // If the arrivals are equal too, both attempts were made in the last second of the common bytes.
  // So the older stamps are not fetched: there can be two million, and writers are waiting.
  const TimeIndex own = store_.ReadTimeIndex(handle).value_or(TimeIndex());
  const uint64_t common = std::min(own.length(), command.length);
  const uint64_t stamps_from = common == 0 ? 0 : TimeCursor(own).ArrivalAt(common - 1).begin;
  size_t first = 0;
  absl::StatusOr<TimeIndex> times = TimeIndex();
  if (held != command.length || state.mtime_ns != command.mtime_ns)
    times = FetchTimes(command.Source(), stamps_from, first);
  if (times.ok() && times->length() > 0 && !PLANTED(kKeepStaleTimes) &&
      TimesConflict(own, *times, stamps_from)) {
    LOG(WARNING) << "chunk=" << handle << " epoch=" << command.epoch
                 << " has other append times than the other replicas; replacing it with a new copy";
    return Replace(command);
  }
  if (held < command.length) {
    absl::Status status =
        times.ok() ? AppendMissing(command, held, *std::move(times), first) : times.status();
    if (!status.ok()) {
      engine_.commands().Reload(handle);
      return status;
    }
  }
  absl::StatusOr<uint32_t> crc = store_.PrefixCrc32c(handle, command.length);
  if (!crc.ok()) return crc.status();
  APPENDFS_ASSIGN_OR_RETURN(const bool fits, HasSha256(command));
  if (!fits || (command.check_crc && *crc != command.crc32c)) {
    LOG(WARNING) << "chunk=" << handle << " epoch=" << command.epoch << " had " << held
                 << " bytes that do not match the other replicas; replacing it with a new copy";
    return Replace(command);
  }
  APPENDFS_RETURN_IF_ERROR(Rescue(command, command.length));
  const uint64_t end = PLANTED(kGrowPastSealed) ? std::max(held, command.length) : command.length;
  absl::Status status = ApplyAndWait({ConformReplica{handle, command.epoch, end, command.seal,
                                                     command.mtime_ns, command.dedup_table}});
  engine_.commands().Reload(handle);
  if (!status.ok()) return status;
  LOG(INFO) << "chunk=" << handle << " epoch=" << command.epoch << " conformed to "
            << command.length << " bytes, had " << held << (command.seal ? ", sealed" : "");
  return crc;
}

absl::StatusOr<bool> ReplicaReconciler::HasSha256(const ConformCommand& command) {
  if (command.sha256.empty()) return true;
  const ChunkHandle handle = command.identity.handle;
  APPENDFS_ASSIGN_OR_RETURN(const std::string held, ReplicaSha256(store_, handle, command.length));
  if (held == command.sha256) return true;
  LOG(WARNING) << "chunk=" << handle
               << " matches its checksum but not its SHA-256, so the local replica was tampered "
                  "with; replacing it with a new copy";
  return false;
}

absl::Status ReplicaReconciler::AppendMissing(const ConformCommand& command, uint64_t held,
                                              TimeIndex times, size_t first) {
  times.ExtendInexact(command.length, command.mtime_ns);
  return FetchAll(command.Source(), held, first, [&](uint64_t offset, const FetchedBytes& bytes) {
    return AppendSpans(command, times, offset, bytes.payload);
  });
}

absl::Status ReplicaReconciler::AppendSpans(const ConformCommand& command, const TimeIndex& times,
                                            uint64_t offset, const Buffer& bytes) {
  const uint64_t end = offset + bytes.size();
  std::vector<StoreChange> batches;
  TimeCursor cursor(times);
  for (const TimeIndex::Span& span : times.Find(offset, 0, bytes.size())) {
    if (span.begin >= end) break;
    AppendBatch batch;
    batch.handle = command.identity.handle;
    batch.epoch = command.epoch;
    batch.offset = std::max(offset, span.begin);
    batch.payload = bytes.Slice(batch.offset - offset, std::min(end, span.end) - batch.offset);
    batch.crc32c = Crc32c(batch.payload.view());
    if (span.exact) batch.sequence = AppendBatch::kExactCatchUp;
    StampWriter stamps;
    const uint64_t batch_end = batch.offset + batch.payload.size();
    for (uint64_t at = batch.offset; at < std::min(batch_end, times.stamps().length());) {
      const TimeIndex::Span stamped = cursor.At(at);
      stamps.Add(std::min(stamped.end, batch_end) - at, stamped.written_ms);
      at = stamped.end;
    }
    if (!PLANTED(kCatchUpWithoutStamps)) batch.stamps = std::move(stamps).Take();
    // The replica's mtime must not fall below the true time of these bytes, which may be anywhere
    // in their second.
    const bool is_earlier = span.second < TimeIndex::SecondOf(command.mtime_ns);
    batch.mtime_ns = is_earlier ? TimeIndex::EndOf(span.second) : command.mtime_ns;
    batches.emplace_back(std::move(batch));
  }
  return ApplyAndWait(std::move(batches));
}

absl::StatusOr<TimeIndex> ReplicaReconciler::FetchTimes(const CopySource& source,
                                                        uint64_t stamps_from, size_t& first) {
  if (source.salvage) {
    TimeIndex own = store_.SalvageTimeIndex(source.handle);
    own.TruncateTo(source.length);
    return own;
  }
  absl::Status error;
  bool is_unsupported = false;
  std::optional<std::pair<size_t, TimeIndex>> inexact;
  for (size_t i = 0; i < source.addresses.size(); ++i) {
    const size_t next = (first + i) % source.addresses.size();
    absl::StatusOr<TimeIndex> times = FetchTimeIndex(
        fetcher_, source.addresses[next], source.handle, source.epoch, source.length, stamps_from);
    if (times.ok() && LacksTimes(*times)) {  // another source may have the whole index
      if (!inexact) inexact.emplace(next, *std::move(times));
      continue;
    }
    if (times.ok()) {
      first = next;
      return times;
    }
    error = times.status();
    is_unsupported = is_unsupported || HasReason(error, v1::NOT_SUPPORTED);
  }
  // If the only reachable source has no index, a copy without one is better than no copy.
  if (inexact) {
    first = inexact->first;
    return std::move(inexact->second);
  }
  if (error.ok() || is_unsupported) return TimeIndex();
  return error;
}

// Replaces a replica that is intact but differs from the agreed bytes, such as a copy left by an
// abandoned recovery. Under the newly promised epoch it would be mistaken for the agreed bytes, and
// the store refuses to overwrite an intact replica, so it is deleted first.
absl::StatusOr<uint32_t> ReplicaReconciler::Replace(const ConformCommand& command) {
  const ChunkHandle handle = command.identity.handle;
  absl::StatusOr<ReplicaState> state = store_.State(handle);
  const bool has_source = !command.sources.empty() || !command.parts.empty();
  if (command.salvage && state.ok() && !state->damaged)
    return MakeError(v1::REPLICA_DAMAGED,
                     StrCat("chunk=", handle, " has other bytes, and no good replica is left"));
  if (has_source && state.ok() && !state->damaged) {
    if (!command.sha256.empty()) APPENDFS_RETURN_IF_ERROR(FindSha256(command.Source()));
    APPENDFS_RETURN_IF_ERROR(Rescue(command, 0));
    Latch deleted;
    absl::Status status;
    engine_.commands().Delete(handle, [&](absl::Status outcome) {
      status = std::move(outcome);
      deleted.Count();
    });
    deleted.Wait();
    if (!status.ok()) return status;
  }
  if (!command.seal)
    return MakeError(v1::REPLICA_DAMAGED, StrCat("chunk=", handle, " can only be rebuilt sealed"));
  return command.salvage ? Salvage(command) : Rebuild(command);
}

// The bytes were normally never acknowledged. But if the recovery relied on a server that had lost
// writes unnoticed, they are the last copy.
absl::Status ReplicaReconciler::Rescue(const ConformCommand& command, uint64_t from) {
  if (!command.rescues) return absl::OkStatus();
  const ChunkHandle handle = command.identity.handle;
  APPENDFS_ASSIGN_OR_RETURN(const ReplicaState state, store_.State(handle));
  if (state.sealed || state.damaged || state.durable_length <= from) return absl::OkStatus();
  const uint64_t length = state.durable_length - from;
  if (!command.rescue_handle)
    return MakeError(v1::NOT_PERMITTED,
                     StrCat("chunk=", handle, " has ", length, " bytes that must be saved first"));
  const ReplicaIdentity saved{command.rescue_handle, state.identity.inode,
                              state.identity.base_offset + from, length};
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<ChunkStore::Import> import,
                            store_.BeginImport(saved, Epoch(1)));
  uint32_t crc = 0;
  for (uint64_t at = from; at < state.durable_length;) {
    APPENDFS_ASSIGN_OR_RETURN(const ReadResult read,
                              store_.Fetch(handle, at, ChunkFetcher::kMaxBytes));
    if (read.payload.empty())
      return MakeError(v1::NOT_READY, StrCat("chunk=", handle, " changed while it was saved"));
    APPENDFS_RETURN_IF_ERROR(import->Write(read.payload.view()));
    crc = CombineCrc32c(crc, read.crc32c, read.payload.size());
    at += read.payload.size();
  }
  APPENDFS_RETURN_IF_ERROR(import->Finish(length, crc, state.mtime_ns, {}, /*seal=*/true));
  LOG(INFO) << "chunk=" << handle << " inode=" << saved.inode << ": saved " << length
            << " bytes from file offset " << saved.base_offset << " as chunk=" << saved.handle;
  return absl::OkStatus();
}

// The damaged replica stays until a copy with the chunk's checksum is complete.
absl::StatusOr<uint32_t> ReplicaReconciler::Salvage(ConformCommand command) {
  const ChunkHandle handle = command.identity.handle;
  if (!command.check_crc || !command.seal)
    return MakeError(v1::INVALID, StrCat("chunk=", handle, ": only a sealed chunk is salvaged"));
  command.sources.insert(command.sources.begin(), "");
  absl::StatusOr<uint32_t> crc = Rebuild(command);
  if (crc.ok() || IsTransient(crc.status())) return crc;
  return MakeError(
      v1::REPLICA_DAMAGED,
      StrCat("chunk=", handle, " cannot be salvaged: ", FromAbsl(crc.status().message())));
}

// The other replicas may have been tampered with too. In that case the local replica must not be
// deleted.
absl::Status ReplicaReconciler::FindSha256(const CopySource& source) {
  for (const std::string& address : source.addresses) {
    RunningSha256 sha256;
    const absl::Status read = FetchAll({source.handle, source.epoch, source.length, {address}, {}},
                                       0, 0, [&sha256](uint64_t, const FetchedBytes& bytes) {
                                         sha256.Add(bytes.payload.view());
                                         return absl::OkStatus();
                                       });
    if (read.ok() && sha256.Finish() == source.sha256) return absl::OkStatus();
  }
  return MakeError(v1::CHECKSUM_MISMATCH,
                   StrCat("chunk=", source.handle,
                          ": neither the local replica nor any other matches the chunk's SHA-256"));
}

// Builds the replica as an import, which is invisible until it is complete and leaves nothing
// behind after a crash. An empty replica that is filled gradually would respond to a fence as if
// nothing had been appended.
absl::StatusOr<uint32_t> ReplicaReconciler::Rebuild(const ConformCommand& command) {
  const ChunkHandle handle = command.identity.handle;
  if (command.sources.empty() && command.parts.empty() && command.length > 0)
    return MakeError(v1::UNKNOWN_CHUNK, StrCat("chunk=", handle, " has no source to copy it from"));
  size_t sources = command.sources.size();
  for (const CopySource& part : command.parts) sources = std::max(sources, part.addresses.size());
  // Any source may have returned wrong bytes, so after a checksum mismatch retry with the next one.
  for (size_t first = 0;; ++first) {
    absl::StatusOr<uint32_t> crc = Import(command, first);
    if (first + 1 >= sources || !HasReason(crc.status(), v1::CHECKSUM_MISMATCH)) return crc;
  }
}

absl::StatusOr<uint32_t> ReplicaReconciler::Import(const ConformCommand& command, size_t first) {
  const ChunkHandle handle = command.identity.handle;
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<ChunkStore::Import> import,
                            store_.BeginImport(command.identity, command.epoch));
  uint32_t crc = 0;
  TimeIndex times;
  const auto copy = [&](const CopySource& source) -> absl::Status {
    size_t responsive = first;
    APPENDFS_ASSIGN_OR_RETURN(const TimeIndex part,
                              FetchTimes(source, /*stamps_from=*/0, responsive));
    const uint64_t base = times.length();
    times.Append(part);
    times.ExtendInexact(base + source.length, /*mtime_ns=*/0);
    std::optional<RunningSha256> sha256;
    if (!source.sha256.empty()) sha256.emplace();
    APPENDFS_RETURN_IF_ERROR(
        FetchAll(source, 0, responsive, [&](uint64_t, const FetchedBytes& bytes) {
          crc = CombineCrc32c(crc, bytes.crc32c, bytes.payload.size());
          if (sha256) sha256->Add(bytes.payload.view());
          return import->Write(bytes.payload.view());
        }));
    if (!sha256 || sha256->Finish() == source.sha256) return absl::OkStatus();
    return MakeError(v1::CHECKSUM_MISMATCH,
                     StrCat("chunk=", source.handle, ": the copy does not match its SHA-256"));
  };
  if (command.parts.empty()) APPENDFS_RETURN_IF_ERROR(copy(command.Source()));
  for (const CopySource& part : command.parts) APPENDFS_RETURN_IF_ERROR(copy(part));
  if (command.check_crc && crc != command.crc32c)
    return MakeError(v1::CHECKSUM_MISMATCH,
                     StrCat("chunk=", handle, ": the copy does not match the chunk's checksum"));
  import->SetTimeIndex(std::move(times));
  APPENDFS_RETURN_IF_ERROR(
      import->Finish(command.length, crc, command.mtime_ns, command.dedup_table, command.seal));
  engine_.commands().Reload(handle);
  LOG(INFO) << "chunk=" << handle << " epoch=" << command.epoch << " rebuilt with "
            << command.length << " bytes" << (command.seal ? ", sealed" : "");
  return crc;
}

absl::Status ReplicaReconciler::FetchAll(const CopySource& source, uint64_t from, size_t first,
                                         const Consumer& consume) {
  absl::Status last =
      MakeError(v1::UNREACHABLE, StrCat("chunk=", source.handle, ": no source to fetch from"));
  size_t next = source.addresses.empty() ? 0 : first % source.addresses.size(), failures = 0;
  while (from < source.length) {
    if (failures >= source.addresses.size()) return last;
    const std::string& address = source.addresses[next];
    const auto wanted =
        static_cast<uint32_t>(std::min<uint64_t>(source.length - from, ChunkFetcher::kMaxBytes));
    absl::StatusOr<FetchedBytes> bytes = FetchOnce(source, address, from, wanted);
    if (bytes.ok() && (bytes->payload.empty() || bytes->payload.size() > wanted))
      bytes = MakeError(v1::INVALID, StrCat(address, " returned ", bytes->payload.size(),
                                            " bytes at ", from, " of chunk=", source.handle));
    if (bytes.ok() && Crc32c(bytes->payload.view()) != bytes->crc32c)
      bytes =
          MakeError(v1::CHECKSUM_MISMATCH, StrCat("the bytes of chunk=", source.handle, " from ",
                                                  address, " do not match their checksum"));
    if (!bytes.ok()) {
      last = bytes.status();
      LOG(WARNING) << "chunk=" << source.handle << " fetch from " << address << ": " << last;
      next = (next + 1) % source.addresses.size();
      ++failures;
      continue;
    }
    APPENDFS_RETURN_IF_ERROR(consume(from, *bytes));
    from += bytes->payload.size();
    failures = 0;
  }
  return absl::OkStatus();
}

absl::StatusOr<FetchedBytes> ReplicaReconciler::FetchOnce(const CopySource& source,
                                                          const std::string& address,
                                                          uint64_t offset, uint32_t length) {
  if (!source.salvage) return fetcher_.Fetch(address, source.handle, source.epoch, offset, length);
  if (!address.empty()) return fetcher_.Salvage(address, source.handle, offset, length);
  APPENDFS_ASSIGN_OR_RETURN(ReadResult own, store_.Salvage(source.handle, offset, length));
  return FetchedBytes{std::move(own.payload), own.crc32c, own.durable_length};
}

absl::Status ReplicaReconciler::ApplyAndWait(std::vector<StoreChange> changes) {
  Latch applied(static_cast<int>(changes.size()));
  std::vector<absl::Status> outcomes(changes.size());
  for (size_t i = 0; i < changes.size(); ++i)
    engine_.commands().Apply(std::move(changes[i]), [&, i](absl::Status outcome) {
      outcomes[i] = std::move(outcome);
      applied.Count();
    });
  applied.Wait();
  for (const absl::Status& outcome : outcomes) APPENDFS_RETURN_IF_ERROR(outcome);
  return absl::OkStatus();
}

}  // namespace appendfs
