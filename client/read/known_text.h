#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace appendfs {

// What a File may know of its bytes without reading them. False or nullopt means that it does not
// know.
class KnownText {
 public:
  virtual ~KnownText() = default;
  virtual std::optional<std::string_view> FirstBytes() const = 0;  // enough to tell its format
  virtual bool StartsLine(uint64_t offset) const = 0;
};

}  // namespace appendfs
