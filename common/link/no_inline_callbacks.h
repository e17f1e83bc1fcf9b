#pragma once

#include <glog/logging.h>

namespace appendfs {

// Enforces the rule that a link never runs a callback inline, from inside a method that starts
// work (Call, Begin, Write, Resume, Close). Callers rely on it: they may hold a mutex that their
// callback takes. Each such method holds one of these on its stack, and a link calls Check before
// it runs a callback, so a violation aborts with a stack trace instead of deadlocking.
class NoInlineCallbacks {
 public:
  NoInlineCallbacks() { ++depth_; }
  ~NoInlineCallbacks() { --depth_; }
  NoInlineCallbacks(const NoInlineCallbacks&) = delete;
  NoInlineCallbacks& operator=(const NoInlineCallbacks&) = delete;

  static void Check() { CHECK_EQ(depth_, 0) << "a link must not run a callback inline"; }

 private:
  static inline thread_local int depth_ = 0;
};

}  // namespace appendfs
