// Tests the memory of small replicas at rest, and the start's fast path for their files.

#include <gmock/gmock.h>
#include <malloc.h>

#include <filesystem>
#include <fstream>

#include "chunkserver/store/journal/stored_replica.h"
#include "chunkserver/store/layout.h"
#include "tests/chunkserver/store/disk_set_fixture.h"

namespace appendfs {
namespace {

class ManyReplicasTest : public DiskSetTest {
 protected:
  static constexpr int64_t kReplicas = 1000;
  // With this much, a year of 10,000 logs that are rotated daily fits into 2 GB.
  static constexpr int64_t kMaxSealedBytes = 550;
  static constexpr std::string_view kLine = "ten bytes\n";

  ManyReplicasTest() {
    Open({one_});
    store_.reset();
  }
  static int64_t HeapBytes() {
    const struct mallinfo2 heap = ::mallinfo2();
    return static_cast<int64_t>(heap.uordblks + heap.hblkhd);
  }
  // Returns a parked replica to which five clients have appended in turn, once a minute.
  static std::shared_ptr<StoredReplica> Parked(uint64_t lines) {
    auto replica = std::make_shared<StoredReplica>();
    replica->Apply(MakeCreate(kA), 0);
    for (uint64_t i = 0; i < lines; ++i) {
      AppendBatch batch = MakeAppend(kA, replica->length(), std::string(kLine), ClientId(1 + i % 5),
                                     Sequence(1 + i / 5));
      batch.mtime_ns = TimeIndex::EndOf(1'800'000'000 + 60 * i);
      replica->Apply(batch, ChecksumParts(batch.offset, kLine, batch.crc32c), 0);
    }
    replica->SetWritten(replica->length(), 0);
    replica->Apply(FenceReplica{kA, Epoch(2)}, 0);
    return replica;
  }
  static void SealAndCheckpoint(StoredReplica& replica) {
    replica.Apply(ConformRecord{{kA, Epoch(2), replica.length(), /*seal=*/true}}, 0);
    replica.SetCheckpointed(replica.ToSidecar(""));
  }
  // Writes the files of the sealed replicas 1 to `count` directly, which needs no syncs.
  void WriteSealed(uint64_t count, uint64_t lines) {
    Sidecar sidecar = Parked(lines)->ToSidecar("");
    sidecar.sealed = true;
    sidecar.dedup_table.Clear();
    for (ChunkHandle handle(1); handle.value() <= count; handle = handle.Next()) {
      sidecar.identity.handle = handle;
      std::ofstream(layout::SidecarPath(one_, handle)) << EncodeSidecar(sidecar);
      std::ofstream data(layout::DataPath(one_, handle));
      for (uint64_t i = 0; i < lines; ++i) data << kLine;
    }
  }
  // The store is not started, so no thread allocates during the measurement.
  int64_t HeapOfOpenStore() {
    const int64_t before = HeapBytes();
    const std::unique_ptr<ChunkStore> store = DiskSet::Open(*fs_, clock_, {one_}, options_).value();
    return HeapBytes() - before;
  }
};

TEST_F(ManyReplicasTest, SealedReplicas_AfterAStart_TakeLittleMemory) {
  if (HeapBytes() == 0) GTEST_SKIP() << "this is not glibc's allocator";
  const int64_t empty = HeapOfOpenStore();
  WriteSealed(kReplicas, 200);
  EXPECT_LE((HeapOfOpenStore() - empty) / kReplicas, kMaxSealedBytes);
}

TEST_F(ManyReplicasTest, WrittenReplicas_ParkedAndThenSealed_ReleaseTheirMemory) {
  if (HeapBytes() == 0) GTEST_SKIP() << "this is not glibc's allocator";
  std::vector<std::shared_ptr<StoredReplica>> replicas;
  const int64_t before = HeapBytes();
  while (std::ssize(replicas) < kReplicas) replicas.push_back(Parked(50));
  EXPECT_LE((HeapBytes() - before) / kReplicas, 2000);
  for (const auto& replica : replicas) SealAndCheckpoint(*replica);
  EXPECT_LE((HeapBytes() - before) / kReplicas, kMaxSealedBytes);
}

TEST_F(ManyReplicasTest, Start_FindsEachBadFileOfASealedReplica) {
  namespace files = std::filesystem;
  WriteSealed(8, 1);
  const auto data = [&](uint64_t handle) { return layout::DataPath(one_, ChunkHandle(handle)); };
  const auto sidecar = [&](uint64_t handle) {
    return layout::SidecarPath(one_, ChunkHandle(handle));
  };
  files::resize_file(data(1), 9);
  files::remove(data(2));
  files::resize_file(sidecar(3), 50);
  files::copy_file(sidecar(8), sidecar(4), files::copy_options::overwrite_existing);
  // Files in the wrong directory neither stand in for a replica, nor harm the one that they copy.
  const std::string elsewhere = layout::FanOutDirectory(one_, 0);
  for (const std::string& path : {data(5), sidecar(5), data(6), sidecar(6)})
    files::copy(path, elsewhere);
  files::remove(data(5));
  const std::string unused = layout::CompressedPath(one_, ChunkHandle(7));
  files::copy_file(data(7), unused);
  Open({one_});
  for (uint64_t handle = 1; handle <= 5; ++handle)
    EXPECT_THAT(store_->State(ChunkHandle(handle)).value().damage, ::testing::HasSubstr(one_))
        << handle;
  for (uint64_t handle = 6; handle <= 8; ++handle) EXPECT_EQ(Fetch(ChunkHandle(handle)), kLine);
  EXPECT_FALSE(files::exists(unused));
}

TEST_F(ManyReplicasTest, Start_SidecarTooLargeForOneRead_IsLoaded) {
  WriteSealed(1, 40'000);
  Open({one_});
  EXPECT_EQ(store_->ReadTimeIndex(kA).value().span_count(), 40'000u);
}

}  // namespace
}  // namespace appendfs
