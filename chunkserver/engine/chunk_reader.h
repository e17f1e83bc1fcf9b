#pragma once

#include "absl/functional/any_invocable.h"
#include "chunkserver/engine/disk_readers.h"
#include "chunkserver/engine/engine.h"
#include "chunkserver/store/chunk_store.h"
#include "proto/chunkserver.pb.h"

namespace appendfs {

// Serves reads of replicas: committed bytes to clients, and durable bytes to other servers.
// Thread-safe. Ordinary reads access the disk on the calling thread. A fresh read first has the
// epoch confirmed. If its data is in memory, it then completes on the thread that received the
// confirmation, which may be the thread shared by all links. Otherwise it runs on `readers`, or on
// that same thread if `readers` is null.
class ChunkReader {
 public:
  static constexpr uint32_t kMaxBytes = 4u << 20;
  static constexpr uint32_t kMaxTimeSpans = 16'384;  // spans per response
  using Answer = absl::AnyInvocable<void(absl::StatusOr<ReadResult>) &&>;

  ChunkReader(Engine& engine, ChunkStore& store, DiskReaders* readers = nullptr)
      : engine_(engine), store_(store), readers_(readers) {}

  // Serves a ReadRequest. The result's committed_length is the chunk's committed length as known on
  // this server.
  void Read(const v1::ReadRequest& request, Answer answer);
  absl::StatusOr<ReadResult> Fetch(const v1::FetchRequest& request);
  absl::StatusOr<v1::TimeIndexResponse> ReadTimes(const v1::TimeIndexRequest& request);
  // Answers the request from the index of a chunk with `length` committed bytes.
  static v1::TimeIndexResponse FindTimes(const TimeIndex& index, uint64_t length,
                                         const v1::TimeIndexRequest& request);
  struct CommittedTimes {
    TimeIndex index;
    uint64_t length = 0;  // the bytes of the index that are committed
  };
  // `epoch` and `known_length` are as in a ReadRequest.
  absl::StatusOr<CommittedTimes> ReadCommittedTimes(ChunkHandle handle, Epoch epoch,
                                                    uint64_t known_length);
  // Queries the lengths of several chunks. Calls `answer` when all are known, with one item per
  // query, in request order.
  void TailLengths(const v1::TailLengthsRequest& request,
                   absl::AnyInvocable<void(v1::TailLengthsResponse) &&> answer);

 private:
  absl::StatusOr<ReadResult> ReadCommitted(const v1::ReadRequest& request);
  absl::StatusOr<ReadResult> ReadFresh(const v1::ReadRequest& request,
                                       const ConfirmedLength& fresh);

  Engine& engine_;
  ChunkStore& store_;
  DiskReaders* const readers_;
};

}  // namespace appendfs
