#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "common/link/frame_link.h"

namespace appendfs {

// A link that records the written headers. Every write completes immediately.
template <class Answer>
class FakeLink final : public FrameLink {
 public:
  void Begin(std::shared_ptr<Owner>) override {}
  bool Write(const google::protobuf::MessageLite& header, std::span<const Buffer>) override {
    written.push_back(static_cast<const Answer&>(header));
    if (on_written) on_written();
    return true;
  }
  void Resume() override { ++resumed; }
  void Close() override {}
  std::shared_ptr<const Subject> peer() const override { return subject; }

  std::shared_ptr<const Subject> subject;
  std::vector<Answer> written;
  std::function<void()> on_written;
  int resumed = 0;
};

}  // namespace appendfs
