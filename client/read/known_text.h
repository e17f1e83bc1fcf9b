#pragma once

#include <cstdint>

namespace appendfs {

// What a File may know of its bytes without reading them. False means that it does not know.
class KnownText {
 public:
  virtual ~KnownText() = default;
  virtual bool IsPlainText() const = 0;  // neither compressed nor in UTF-16
  virtual bool StartsLine(uint64_t offset) const = 0;
};

}  // namespace appendfs
