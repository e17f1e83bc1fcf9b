#pragma once

#include <cstdint>
#include <string_view>
#include <utility>

#include "client/appendfs.h"

namespace appendfs {

// The base of the files that a search puts in front of a real one. It refuses all appends.
class ReadOnlyFile : public File {
 public:
  absl::Status CheckAppendable() const override {
    return MakeError(v1::READ_ONLY, "the file is open for a search");
  }
  void AppendAsync(std::string_view, Appended done) override { std::move(done)(CheckAppendable()); }
  void AppendAtAsync(FileOffset, std::string_view record, Appended done) override {
    AppendAsync(record, std::move(done));
  }
  void FlushAsync(absl::AnyInvocable<void() &&> done) override { std::move(done)(); }
  absl::StatusOr<FileOffset> Append(std::string_view) override { return CheckAppendable(); }
  absl::Status Flush() override { return absl::OkStatus(); }
  uint64_t max_record_bytes() const override { return 0; }
  uint64_t queued_bytes() const override { return 0; }
  bool in_doubt() const override { return false; }
  absl::Status AwaitRoom(uint64_t) override { return CheckAppendable(); }
};

}  // namespace appendfs
