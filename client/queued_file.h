#pragma once

#include <optional>
#include <string_view>
#include <utility>

#include "client/appendfs.h"
#include "client/write_context.h"

namespace appendfs {

// The internal interface of every File that a mount writes to.
class QueuedFile : public File {
 public:
  // Like AppendAsync, or with `expected` like AppendAtAsync.
  virtual void Queue(std::string_view record, std::optional<FileOffset> expected,
                     const WriteContext& context, Appended done) = 0;

  void AppendAsync(std::string_view record, Appended done) final {
    Queue(record, std::nullopt, WriteContext::OfLibraryCall(), std::move(done));
  }
  void AppendAtAsync(FileOffset expected, std::string_view record, Appended done) final {
    Queue(record, expected, WriteContext::OfLibraryCall(), std::move(done));
  }
};

}  // namespace appendfs
