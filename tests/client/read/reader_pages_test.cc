// Tests a Reader that knows only parts of its file's chunk list.

#include <gtest/gtest.h>

#include <string>

#include "tests/client/read/reader_fixture.h"

namespace appendfs {
namespace {

class ReaderPagesTest : public ReaderTest {
 protected:
  // Makes a file of 40 sealed chunks of 10 bytes and a tail, and opens it as for appending.
  ReaderPagesTest() {
    plans_.max_page = 4;
    for (int i = 0; i < 40; ++i) AddChunk(v1::SEALED, Pattern(10, i));
    v1::FilePlan opened;
    *opened.add_chunks() = AddChunk(v1::PARKED, "the end\n");
    reader_->SetPlan(opened);
    known_->Raise(all_.size());
  }
  // Replaces the chunks at these positions with one, and deletes their replicas.
  void Merge(int first, int last) {
    auto& chunks = *plans_.plan.mutable_chunks();
    v1::Chunk& merged = chunks[last];
    for (int i = first; i <= last; ++i) chunks_.content.erase(chunks[i].handle());
    merged.set_length(merged.base_offset() + merged.length() - chunks[first].base_offset());
    merged.set_base_offset(chunks[first].base_offset());
    merged.set_handle(merged.handle() + 1000);
    chunks_.content[merged.handle()] = all_.substr(merged.base_offset(), merged.length());
    chunks.DeleteSubrange(first, last - first);
  }
};

TEST_F(ReaderPagesTest, ReadInTheTail_NeedsNoPage) {
  EXPECT_EQ(Read(400, 8), "the end\n");
  EXPECT_EQ(plans_.asked, 0);
}

TEST_F(ReaderPagesTest, ReadOfManyPages_RequestsEachOnce) {
  EXPECT_EQ(Read(0, all_.size()), all_);
  EXPECT_EQ(plans_.asked, 10);
  EXPECT_EQ(Read(5, 300), all_.substr(5, 300));
  EXPECT_EQ(plans_.asked, 10);
}

TEST_F(ReaderPagesTest, MergeBetweenTwoPages_NoByteIsLostOrRepeated) {
  plans_.on_ask = [this] {
    if (plans_.asked == 2) Merge(2, 6);   // across the end of the first page
    if (plans_.asked == 3) Merge(0, 20);  // including chunks that were read
  };
  EXPECT_EQ(Read(0, all_.size()), all_);
  EXPECT_EQ(Read(0, all_.size()), all_);
}

TEST_F(ReaderPagesTest, Locate_RequestsOnlyThePageOfTheOffset) {
  const Duration deadline = clock_.Monotonic() + std::chrono::seconds(20);
  EXPECT_EQ(reader_->Locate(255, /*refresh=*/false, deadline).value().chunk.base_offset(), 250u);
  EXPECT_EQ(plans_.asked, 1);
}

TEST_F(ReaderPagesTest, PageIsUnavailable_ReadFailsInsteadOfEndingEarly) {
  plans_.error = MakeError(v1::UNREACHABLE, "no master");
  Read(0, 100, std::chrono::milliseconds(20));
  EXPECT_TRUE(HasReason(last_, v1::UNREACHABLE)) << last_;
}

TEST_F(ReaderPagesTest, MasterDropsTheOnlyKnownChunk_SizeIsThatOfTheRest) {
  plans_.plan.mutable_chunks()->RemoveLast();
  EXPECT_EQ(reader_->Size(clock_.Monotonic() + std::chrono::seconds(20)).value(), 400u);
}

}  // namespace
}  // namespace appendfs
