// Tests which chunks a sift excludes, with the word index on a real directory.

#include "chunkserver/search/chunk_sifter.h"

#include <gmock/gmock.h>

#include <filesystem>
#include <format>
#include <random>

#include "chunkserver/compression/replica_compressor.h"
#include "common/str_cat.h"
#include "tests/chunkserver/store/disk_set_fixture.h"
#include "tests/common/test_seed.h"

namespace appendfs {
namespace {

class ChunkSifterTest : public DiskSetTest {
 protected:
  // A chunk as its master knows it.
  struct Known {
    std::string text = {};
    Epoch epoch{1};
    bool is_sealed = false;
  };

  ChunkSifterTest() {
    Open({one_});
    Restart();
  }
  void Restart() {
    index_.emplace(*fs_, *store_, clock_);
    index_->Load();
  }
  void Update() {
    index_->UpdateSegments(/*is_wanted=*/true, [] { return true; });
    index_->UpdateGrowing([] { return true; });
  }

  // Each line has an id that no other has.
  std::string Lines(size_t count) {
    std::string lines;
    while (count-- > 0) {
      ids_.push_back(std::format("{:016x}{:016x}", random_(), random_()));
      lines += std::format("{:<160} id={}\n", "GET /orders 200", ids_.back());
    }
    return lines;
  }
  // An idle chunk has had no append for years, and so goes into a segment without a seal.
  void Append(ChunkHandle handle, const std::string& text, bool is_idle = false) {
    if (!chunks_.contains(handle)) {
      ASSERT_TRUE(Do(MakeCreate(handle)).ok());
    }
    Known& chunk = chunks_[handle];
    AppendBatch batch = MakeAppend(handle, chunk.text.size(), text, {}, {}, chunk.epoch);
    if (!is_idle) batch.mtime_ns = clock_.WallNanos();
    ASSERT_TRUE(Do(std::move(batch)).ok());
    chunk.text += text;
    store_->SetCommitted(handle, chunk.text.size());
  }
  void Seal(ChunkHandle handle) {
    Known& chunk = chunks_.at(handle);
    chunk.is_sealed = true;
    ASSERT_TRUE(Do(ConformReplica{handle, chunk.epoch, chunk.text.size(), /*seal=*/true}).ok());
  }
  void Compress(ChunkHandle handle) {
    ASSERT_TRUE(ReplicaCompressor(*store_, clock_, [](Duration) {}).Compress(handle, 1).ok());
  }
  // As a recovery does with a replica that has the wrong bytes.
  void Replace(ChunkHandle handle, const std::string& text) {
    Known& chunk = chunks_.at(handle);
    chunk = {.epoch = chunk.epoch.Next()};
    ASSERT_TRUE(Do(ConformReplica{handle, chunk.epoch, /*length=*/0}).ok());
    Append(handle, text, /*is_idle=*/true);
  }
  // Zeroes the second half of each segment, in which a bit that is not set excludes a chunk.
  void DamageSegments() {
    for (const std::string& name :
         fs_->List(one_ + "/index").value_or(std::vector<std::string>())) {
      const std::string path = one_ + "/index/" + name;
      const uintmax_t size = std::filesystem::file_size(path);
      std::filesystem::resize_file(path, size / 2);
      std::filesystem::resize_file(path, size);
    }
  }

  // Sifts all chunks in the shortest possible slices, and returns those that remain.
  std::set<ChunkHandle> Sift(const std::string& pattern) {
    const LineFinder finder(LinePattern::Compile(pattern, false).value(), /*invert=*/false);
    v1::SiftedChunks list;
    for (const auto& [handle, chunk] : chunks_) {
      list.add_handles(handle.value());
      list.add_kinds(v1::SiftedChunks::TEXT);
      list.add_epochs(chunk.is_sealed ? 0 : chunk.epoch.value());
      list.add_lengths(chunk.text.size());
      list.add_checksums(Crc32c(chunk.text));
    }
    v1::ScanRequest request;
    std::string& verdicts = *request.mutable_sift()->mutable_verdicts();
    verdicts.resize(chunks_.size());
    while (verdicts.contains(char{v1::Sift::UNDECIDED}))
      verdicts =
          ChunkSifter(*store_, *index_, finder, request, list).Run([] { return true; }).verdicts;
    std::set<ChunkHandle> remaining;
    for (size_t i = 0; const auto& [handle, chunk] : chunks_)
      if (verdicts[i++] != v1::Sift::EXCLUDED) remaining.insert(handle);
    return remaining;
  }
  // Returns the chunks that no sift may exclude.
  std::set<ChunkHandle> Needed(const std::string& id) const {
    std::set<ChunkHandle> needed;
    for (const auto& [handle, chunk] : chunks_)
      if (chunk.text.contains(id) || !chunk.text.ends_with('\n')) needed.insert(handle);
    return needed;
  }

  std::mt19937_64 random_{1};
  std::vector<std::string> ids_;
  std::map<ChunkHandle, Known> chunks_;
  std::optional<WordIndex> index_;
};

TEST_F(ChunkSifterTest, RandomHistories_NeverExcludeAMatch) {
  random_.seed(TestSeed());
  for (uint64_t step = 0, last = 0; step < 250; ++step) {
    const ChunkHandle handle(last - random_() % std::clamp<uint64_t>(last, 1, 4));
    const bool grows = chunks_.contains(handle) && !chunks_.at(handle).is_sealed;
    std::string text = Lines(random_() % 3 == 0 ? 300 : 3);
    if (random_() % 5 == 0) text.pop_back();
    const uint64_t choice = random_() % 16;
    if (choice < 4 && grows) {
      Append(handle, text, /*is_idle=*/choice < 2);
    } else if (choice < 6 && grows) {
      Replace(handle, text);
    } else if (choice < 9 && grows) {
      Seal(handle);
      if (choice < 8) Compress(handle);
    } else if (choice < 12) {
      Append(ChunkHandle(++last), text, /*is_idle=*/choice == 11);
    } else if (choice == 12) {
      DamageSegments();
    } else if (choice == 13) {
      Restart();
    } else if (choice == 14 && chunks_.erase(handle) > 0) {
      ASSERT_TRUE(Do(DeleteReplica{handle}).ok());
    }
    for (const std::string& id : {ids_.back(), ids_[random_() % ids_.size()]})
      ASSERT_THAT(Sift(id), ::testing::IsSupersetOf(Needed(id))) << "step " << step;
    if (random_() % 2 == 0) Update();
  }
}

TEST_F(ChunkSifterTest, CurrentIndex_LeavesOnlyTheChunkWithTheMatch) {
  for (uint64_t number = 1; number <= 12; ++number) {
    Append(ChunkHandle(number), Lines(number % 2 == 0 ? 10'000 : 30));
    if (number % 3 != 0) Seal(ChunkHandle(number));
    if (number % 3 == 1) Compress(ChunkHandle(number));
  }
  Sift("warm up");
  Update();
  Restart();
  Sift("warm up");
  Update();
  for (size_t at = 0; at < ids_.size(); at += 5'015)
    EXPECT_EQ(Sift(ids_[at]), Needed(ids_[at])) << at;
  EXPECT_EQ(Sift("(?i)ORDERS").size(), 12u);
  EXPECT_EQ(Sift(StrCat(ids_.front(), "|", ids_.back())).size(), 2u);
}

TEST_F(ChunkSifterTest, ChunkThatIsNotText_Remains) {
  for (const std::string_view start : {"\x1f\x8b\x08", "\x28\xb5\x2f\xfd", "\xff\xfe"}) {
    const ChunkHandle handle(chunks_.size() + 1);
    Append(handle, StrCat(start, Lines(1000)));
    if (handle != kA) Seal(handle);
  }
  Compress(kB);
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(Sift("0123456789abcdef").size(), 3u);
    Update();
  }
}

TEST_F(ChunkSifterTest, DamagedOrMissingSegment_IsWrittenAgain) {
  Append(kA, Lines(1000));
  Seal(kA);
  Update();
  for (const bool removes : {false, true}) {
    removes ? void(std::filesystem::remove_all(one_ + "/index")) : DamageSegments();
    for (const std::string& id : ids_) ASSERT_EQ(Sift(id).size(), 1u);
    Update();
    EXPECT_TRUE(Sift("0123456789abcdef").empty());
    EXPECT_EQ(fs_->List(one_ + "/index")->size(), 1u);
  }
}

TEST_F(ChunkSifterTest, ManyUpdates_KeepFewSegmentsAndNoneForDeletedChunks) {
  for (uint64_t number = 1; number <= 64; ++number) {
    Append(ChunkHandle(number), Lines(3));
    Seal(ChunkHandle(number));
    Update();
    ASSERT_LE(fs_->List(one_ + "/index")->size(), 5u);
  }
  for (const auto& [handle, chunk] : chunks_) ASSERT_TRUE(Do(DeleteReplica{handle}).ok());
  Update();
  EXPECT_TRUE(fs_->List(one_ + "/index")->empty());
}

}  // namespace
}  // namespace appendfs
