#include "common/stamps.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

namespace appendfs {

void StampWriter::Add(uint64_t bytes, uint64_t ms) {
  using google::protobuf::internal::WireFormatLite;
  using Stream = google::protobuf::io::CodedOutputStream;
  const auto step = static_cast<int64_t>(ms - std::exchange(last_ms_, ms));
  uint8_t buffer[20];
  uint8_t* end = Stream::WriteVarint64ToArray(bytes, buffer);
  end = Stream::WriteVarint64ToArray(WireFormatLite::ZigZagEncode64(step), end);
  encoded_.append(reinterpret_cast<const char*>(buffer), static_cast<size_t>(end - buffer));
}

bool ForEachStamp(std::string_view encoded,
                  absl::FunctionRef<void(uint64_t bytes, uint64_t ms)> visit) {
  using google::protobuf::internal::WireFormatLite;
  constexpr uint64_t kMaxBytes = uint64_t{1} << 32;  // keeps sums from overflowing
  if (encoded.size() > std::numeric_limits<int>::max()) return false;
  const auto size = static_cast<int>(encoded.size());
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(encoded.data()), size);
  for (uint64_t ms = 0; in.CurrentPosition() < size;) {
    uint64_t bytes = 0, step = 0;
    if (!in.ReadVarint64(&bytes) || !in.ReadVarint64(&step) || bytes == 0 || bytes > kMaxBytes)
      return false;
    ms += static_cast<uint64_t>(WireFormatLite::ZigZagDecode64(step));
    visit(bytes, ms);
  }
  return true;
}

std::string ChangeStamps(std::string_view encoded, uint64_t bytes,
                         absl::FunctionRef<uint64_t(uint64_t ms)> change) {
  StampWriter changed;
  uint64_t covered = 0;
  const bool is_valid = ForEachStamp(encoded, [&](uint64_t length, uint64_t ms) {
    covered += length;
    changed.Add(length, change(ms));
  });
  return is_valid && covered == bytes ? std::move(changed).Take() : std::string();
}

}  // namespace appendfs
