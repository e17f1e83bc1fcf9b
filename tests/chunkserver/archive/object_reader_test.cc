#include <gtest/gtest.h>

#include <random>
#include <string>

#include "chunkserver/archive/object_format.h"
#include "chunkserver/archive/object_reader.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

class ObjectReaderTest : public testing::Test {
 protected:
  static constexpr uint64_t kBegin = 100;  // of the object within its chunk

  void Encode(size_t bytes) {
    std::mt19937 random(1);
    while (chunk_.size() < kBegin + bytes) chunk_ += StrCat("request ", random(), " ok\n");
    TimeIndex times;
    times.Extend(kBegin / 2, 10, true);
    times.Extend(kBegin + 7, 20, true, /*written_ms=*/19'500);
    times.Extend(chunk_.size() + 1000, 30, true);
    const EncodedObject encoded =
        EncodeObject(kBegin, chunk_.size(), times, [&](uint64_t offset, uint32_t length) {
          return Buffer::From(chunk_.substr(offset, length));
        }).value();
    stored_ = encoded.bytes;
    object_.set_length(chunk_.size() - kBegin);
    object_.set_crc32c(encoded.crc32c);
    object_.set_stored_bytes(stored_.size());
  }
  ObjectReader Open() {
    return {object_,
            [this](uint64_t offset, uint64_t length) -> absl::StatusOr<std::string> {
              if (++requests_ == failing_request_) return MakeError(v1::UNREACHABLE, "outage");
              fetched_ += length;
              return stored_.substr(offset, length);
            },
            memory_};
  }
  static absl::StatusOr<std::string> ReadAll(ObjectReader&& reader) {
    std::string bytes;
    while (bytes.size() < reader.object().length()) {
      APPENDFS_ASSIGN_OR_RETURN(const Buffer frame, reader.ReadToFrameEnd(bytes.size()));
      bytes += frame.view();
    }
    return bytes;
  }

  std::string chunk_, stored_;
  v1::ArchiveObject object_;
  ObjectMemory memory_;
  uint64_t requests_ = 0, failing_request_ = 0, fetched_ = 0;
};

TEST_F(ObjectReaderTest, OneFrame_FetchesLittle_AndAllFrames_TakeFewRequests) {
  Encode(8 << 20);
  EXPECT_TRUE(
      chunk_.substr(kBegin + 5'000'000).starts_with(Open().ReadToFrameEnd(5'000'000)->view()));
  EXPECT_LT(fetched_, stored_.size() / 7);
  requests_ = 0;
  EXPECT_TRUE(ReadAll(Open()).value() == chunk_.substr(kBegin));
  EXPECT_EQ(requests_, 5u);
  EXPECT_EQ(memory_.cached_bytes, 0u);
}

TEST_F(ObjectReaderTest, AnyRequestFails_IsNotTakenForDamage) {
  Encode(3 << 20);
  for (failing_request_ = 1; failing_request_ <= 5; ++failing_request_) {
    requests_ = 0;
    EXPECT_TRUE(HasReason(ReadAll(Open()).status(), v1::UNREACHABLE)) << failing_request_;
  }
}

TEST_F(ObjectReaderTest, AnyBitIsFlipped_GivesTheRightBytesAndTimes_OrAnError) {
  Encode(300);
  const std::vector<TimeIndex::Span> spans = {{0, 7, 20}, {7, object_.length(), 30}};
  ASSERT_EQ(Open().ReadTimes()->spans(), spans);
  ASSERT_EQ(TimeCursor(*Open().ReadTimes()).At(0).written_ms, 19'500u);
  for (size_t bit = 0; bit < 8 * stored_.size(); ++bit) {
    stored_[bit / 8] ^= static_cast<char>(1 << bit % 8);
    const absl::StatusOr<std::string> bytes = ReadAll(Open());
    ASSERT_TRUE(bytes.ok() ? *bytes == chunk_.substr(kBegin)
                           : HasReason(bytes.status(), v1::CHECKSUM_MISMATCH))
        << bit;
    const absl::StatusOr<TimeIndex> times = Open().ReadTimes();
    ASSERT_TRUE(!times.ok() || times->spans() == spans) << bit;
    const uint64_t ms = times.ok() ? TimeCursor(*times).At(0).written_ms : kLostStamp;
    ASSERT_TRUE(ms == 19'500 || ms == kLostStamp) << bit;
    stored_[bit / 8] ^= static_cast<char>(1 << bit % 8);
  }
}

TEST_F(ObjectReaderTest, AnotherIntactObject_IsRefused) {
  Encode(300);
  object_.set_crc32c(object_.crc32c() + 1);
  EXPECT_TRUE(HasReason(ReadAll(Open()).status(), v1::CHECKSUM_MISMATCH));
}

}  // namespace
}  // namespace appendfs
