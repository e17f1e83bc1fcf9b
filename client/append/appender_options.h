#pragma once

#include <chrono>
#include <cstdint>

#include "common/clock.h"

namespace appendfs {

struct AppenderOptions {
  Duration timeout = std::chrono::seconds(30);  // of a call that waits; records have none
  uint64_t batch_bytes = 1ull << 20;            // maximum batch size, and so record size
  uint64_t small_batch_bytes = 64ull << 10;     // a batch this large is sent without lingering
  uint64_t window_bytes = 16ull << 20;          // maximum bytes in flight
  int window_batches = 32;  // maximum batches in flight; a primary deduplicates the last 64
  int eager_batches = 4;    // maximum small batches in flight during a flush
  // Minimum interval between small batches while no caller flushes, because each batch costs the
  // cluster a round of messages and syncs. Measured with one writer of 200-byte lines, in
  // alternating runs on a busy machine: 3 ms gives 6,500 lines/s and 40 µs of chunkserver time per
  // line; 20 ms gives 15,400 lines/s and 5 µs.
  Duration small_batch_interval = std::chrono::milliseconds(20);
  Duration message_interval{};  // as in ClientOptions
  // After this long without a response, ask the master whether the tail is still current.
  Duration check_tail_after = std::chrono::milliseconds(600);
  // After this long without a response, treat the tail as failed.
  Duration fail_tail_after = std::chrono::seconds(6);
  // Capacity of an ordinary chunk. The appender closes such a chunk when less than 1/64 of it is
  // free, so that a synchronous writer does not need a rejected append to learn that it is full. 0
  // disables this.
  uint64_t chunk_bytes = 0;
  // Records that are not acknowledged within this time move to the spool. Zero if there is no
  // spool.
  Duration spool_after{};
  // A sync prefers the spool's disk only if that is this much faster than the cluster.
  Duration spool_margin = std::chrono::milliseconds(8);
};

}  // namespace appendfs
