#include "cli/admin/lost_files.h"

#include <gmock/gmock.h>

namespace appendfs::cli {
namespace {

using ::testing::ElementsAre;

v1::UnknownChunk Piece(uint64_t handle, uint64_t inode, uint64_t offset,
                       const std::string& path = "") {
  v1::UnknownChunk piece;
  piece.set_handle(handle);
  piece.set_inode(inode);
  piece.set_offset(offset);
  piece.set_length(10);
  piece.set_path(path);
  return piece;
}

std::vector<uint64_t> Handles(const LostFile& file) {
  std::vector<uint64_t> handles;
  for (const v1::UnknownChunk& piece : file.chunks) handles.push_back(piece.handle());
  return handles;
}

std::vector<uint64_t> LengthsInOrder(std::vector<OrphanReplica> replicas) {
  SortForReading(replicas);
  std::vector<uint64_t> lengths;
  for (const OrphanReplica& replica : replicas) lengths.push_back(replica.length);
  return lengths;
}

TEST(LostFiles, List_SeveralPages_IsComplete) {
  int asked = 0;
  const auto master = [&asked](const v1::ListUnknownRequest& request) {
    ++asked;
    v1::ListUnknownResponse answer;
    answer.set_chunk_count(5);
    for (uint64_t handle = request.after() + 1; handle <= 5 && answer.chunks_size() < 2; ++handle)
      answer.add_chunks()->set_handle(handle);
    return absl::StatusOr<v1::ListUnknownResponse>(answer);
  };
  const auto all = ListAllUnknown(master);
  ASSERT_TRUE(all.ok());
  ASSERT_EQ(all->chunks_size(), 5);
  EXPECT_EQ(all->chunks(4).handle(), 5u);
  EXPECT_EQ(asked, 3);
}

TEST(LostFiles, Chunks_AreSortedByFileAndOffset) {
  const std::vector<v1::UnknownChunk> chunks = {Piece(7, 2, 100, "/b"), Piece(8, 1, 0, "/a"),
                                                Piece(9, 2, 50, "/b"), Piece(10, 3, 0)};
  std::vector<LostFile> files = GroupByFile(chunks);
  ASSERT_EQ(files.size(), 3u);
  EXPECT_EQ(files[0].inode, 3u) << "without a name";
  EXPECT_EQ(files[1].path, "/a");
  EXPECT_THAT(Handles(files[2]), ElementsAre(9, 7));
  DropRestoredChunks(files[2], 60);
  EXPECT_THAT(Handles(files[2]), ElementsAre(7));
}

TEST(LostFiles, CutBytesAtTheOffsetOfTheNextChunk_ComeAfterIt) {
  std::vector<v1::UnknownChunk> chunks = {Piece(7, 2, 100), Piece(9, 2, 100)};
  chunks[0].add_replicas();
  for (int i = 0; i < 3; ++i) chunks[1].add_replicas();
  EXPECT_THAT(Handles(GroupByFile(chunks).at(0)), ElementsAre(9, 7));
}

TEST(LostFiles, PreallocatedChunk_IsNoEvidenceOfMissingData) {
  std::vector<v1::UnknownChunk> chunks = {Piece(7, 1, 0), Piece(8, 1, 2000), Piece(9, 2, 2000)};
  chunks[1].set_length(0);
  chunks[2].set_length(0);
  const std::vector<LostFile> files = GroupByFile(chunks);
  ASSERT_EQ(files.size(), 1u);
  EXPECT_THAT(Handles(files[0]), ElementsAre(7));
}

TEST(LostFiles, Replicas_OfOneEpoch_LongestFirst) {
  EXPECT_THAT(LengthsInOrder({{"a", 4, 10}, {"b", 4, 30}, {"c", 4, 20}}), ElementsAre(30, 20, 10));
}

TEST(LostFiles, Replicas_OnlyOneHasNewerEpoch_LongestFirst) {
  EXPECT_THAT(LengthsInOrder({{"a", 5, 10}, {"b", 4, 30}, {"c", 4, 30}}), ElementsAre(30, 30, 10));
}

TEST(LostFiles, Replicas_TwoHaveNewerEpoch_OlderOneIsLast) {
  EXPECT_THAT(LengthsInOrder({{"a", 4, 90}, {"b", 5, 30}, {"c", 5, 20}}), ElementsAre(30, 20, 90));
}

}  // namespace
}  // namespace appendfs::cli
