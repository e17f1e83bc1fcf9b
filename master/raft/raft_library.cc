#include "master/raft/raft_library.h"

#include <dlfcn.h>
#include <sys/prctl.h>

#include <chrono>

#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr char kLibrary[] = "appendfs-raft.so";

// The timer slack for the monitor thread of Go's runtime, which inherits it from the loading
// thread. While any Go thread is busy, the monitor wakes every 20 us and takes away processors that
// the threads then have to reacquire. A slack of less than a few ticks hardly helps an idle master,
// because the kernel then wakes the monitor together with other timers. etcd/threads.go makes sure
// that no other thread waits for the monitor, or has this slack.
constexpr std::chrono::nanoseconds kGoTimerSlack = std::chrono::milliseconds(100);

// Loads the library through the program's run path. It is never unloaded, because it has threads.
// They start here, after the program has blocked its signals, so Go leaves those signals to the
// program.
absl::StatusOr<RaftCalls> LoadRaft() {
  const int previous_slack = prctl(PR_GET_TIMERSLACK);
  prctl(PR_SET_TIMERSLACK, kGoTimerSlack.count());
  void* const library = dlopen(kLibrary, RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
  prctl(PR_SET_TIMERSLACK, previous_slack);
  RaftCalls calls;
  bool complete = library != nullptr;
#define APPENDFS_RAFT_FIND(result, name, arguments)                                                \
  calls.name = complete ? reinterpret_cast<decltype(calls.name)>(dlsym(library, #name)) : nullptr; \
  complete = complete && calls.name != nullptr;
  APPENDFS_RAFT_CALLS(APPENDFS_RAFT_FIND)
#undef APPENDFS_RAFT_FIND
  if (complete && calls.raft_layout() == kRaftLayout) return calls;
  const char* const why = complete ? nullptr : dlerror();
  return MakeError(
      v1::NOT_SUPPORTED,
      StrCat("replicated masters need ", kLibrary, " of the same release: ",
             why ? why : "the library was replaced after this process started; restart the master",
             " (building the library requires golang-go and golang-etcd-server-dev)"));
}

}  // namespace

const absl::StatusOr<RaftCalls>& Raft() {
  static const absl::StatusOr<RaftCalls> calls = LoadRaft();
  return calls;
}

}  // namespace appendfs
