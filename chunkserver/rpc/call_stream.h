#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>

#include "chunkserver/engine/chunk_reader.h"
#include "chunkserver/engine/chunk_searcher.h"
#include "chunkserver/engine/disk_readers.h"
#include "chunkserver/engine/link_authorizer.h"
#include "chunkserver/engine/membership.h"
#include "common/lease/leases.h"
#include "common/link/server_stream.h"
#include "proto/chunkserver.pb.h"

namespace appendfs {

class ColdReader;

// The server side of a call link, which carries length queries, reads, fetches and searches. Reads
// of a chunk's tail, which is usually in memory, are served on the link's thread. Requests that may
// block on a disk run on that disk's reader threads. Stops reading while too many requested bytes
// are in flight.
class CallStream final : public ServerStream<v1::DataAnswer>, public LengthLeases::Link {
 public:
  static constexpr int64_t kMaxBytesInFlight = 64 << 20;

  // Dependencies shared by all call links of a server.
  struct Server {
    ChunkReader& reader;
    ChunkSearcher& searcher;
    Membership& membership;
    GrantVerifier& grants;
    DiskReaders& readers;
    LengthLeases& leases;
    ColdReader* cold = nullptr;  // serves chunks that have no replica; may be null
  };
  CallStream(std::shared_ptr<FrameLink> link, const Server& server)
      : ServerStream(link),
        peer_(link->peer()),
        server_(server),
        authorizer_(peer_, server.grants) {}

  void Enqueue(const LengthLeaseTable::Invalidation& invalidation) override;
  void Send() override { Pump(); }

 private:
  absl::Status OnHello(const FrameParser::Frame& frame) override;
  absl::Status OnMessage(const FrameParser::Frame& frame) override;
  bool Admitted() override { return bytes_in_flight_.load() < kMaxBytesInFlight; }
  void OnEnded() override;

  struct PendingCall {
    uint64_t id = 0;
    int64_t bytes = 0;  // memory charged to the call until it is answered
  };
  void Read(PendingCall pending, const v1::ReadRequest& request);
  void Fetch(PendingCall pending, const v1::FetchRequest& request);
  void Search(PendingCall pending, const v1::SearchRequest& request);
  void Scan(PendingCall pending, v1::ScanRequest request);
  void Sift(PendingCall pending, v1::ScanRequest request);
  ChunkSearcher::ScanAnswer AnswerToScan(PendingCall pending);
  void ReadTimes(PendingCall pending, const v1::TimeIndexRequest& request);
  void TailLengths(PendingCall pending, v1::TailLengthsRequest request);
  using ResultsByIndex = std::map<int, v1::TailLengthsResponse::Item>;
  ResultsByIndex TakeRefused(v1::TailLengthsRequest& request);
  uint32_t GrantLeases(const v1::TailLengthsRequest& request);
  void Answer(PendingCall pending, v1::DataAnswer header, Buffer payload);
  void AnswerRead(PendingCall pending, const ReadResult& result);
  void Refuse(PendingCall pending, const absl::Status& why);
  // Like Refuse, but tries the archive if the error is that there is no usable replica here.
  template <class Request>
  void RefuseUnlessCold(PendingCall pending, const Request& request, const absl::Status& why);

  std::shared_ptr<CallStream> Self() {
    return std::static_pointer_cast<CallStream>(this->shared_from_this());
  }

  const std::shared_ptr<const Subject> peer_;  // null if the peer is unauthenticated
  const Server server_;
  LinkAuthorizer authorizer_;  // only the link's thread uses the authorizer
  uint64_t origin_ = 0;        // identifies the peer process; used only by the link's thread
  // The peer's id as a holder of length leases; 0 until the peer first requests a lease. Used only
  // by the link's thread.
  LengthLeases::Watcher watcher_ = 0;
  std::atomic<int64_t> bytes_in_flight_{0};
};

}  // namespace appendfs
