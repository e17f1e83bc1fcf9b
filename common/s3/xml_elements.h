#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/status.h"

namespace appendfs {

struct XmlElement {
  std::string path;  // such as "/ListBucketResult/Contents/Key"
  std::string text;
};

// Returns the elements of a document in the order in which they end, so a parent follows its
// children. Returns INVALID if the document is malformed, truncated, deeply nested or has a DTD.
absl::StatusOr<std::vector<XmlElement>> ParseXmlElements(std::string_view document);

}  // namespace appendfs
