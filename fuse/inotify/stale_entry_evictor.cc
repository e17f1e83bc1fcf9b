#include "fuse/inotify/stale_entry_evictor.h"

#include <algorithm>
#include <chrono>

#include "common/interruption.h"

namespace appendfs::fuse {
namespace {

// Fewer entries take too little memory to be worth a request.
constexpr size_t kMinEntriesToEvict = 256;
constexpr size_t kSampleEntries = 64;
// The checks continue while one in this many finds a stale entry.
constexpr size_t kChecksPerEntry = 4;
constexpr Duration kIdleSamplePause = std::chrono::seconds(2);
// Leaves most of the notifier's time to the events that programs wait for.
constexpr Duration kBusySamplePause = std::chrono::milliseconds(100);

// With the option `offline`, Lookup and Stat could answer with a guess.
bool IsStaleEntry(MountState& state, const KernelNames::Known& entry) {
  OfflineAccess* const offline = state.offline;
  if (state.inodes.IsOpen(entry.node) || (offline && offline->OutageAge() > Duration::zero()))
    return false;
  const auto& [directory, name] = entry.name;
  const absl::Status by_name = offline ? offline->FindReal(directory, name).status()
                                       : state.client.Lookup(directory, name).status();
  if (!HasReason(by_name, v1::NO_ENTRY)) return false;
  // This request also makes the client forget the path of a removed file.
  const absl::Status by_inode =
      offline ? offline->FindReal(entry.inode).status() : state.client.Stat(entry.inode).status();
  // Evicting an entry that was only renamed would detach the mounts on it or below it.
  return HasReason(by_inode, v1::NO_ENTRY);
}

}  // namespace

void RunStaleEntryEvictor(MountState& state, const std::function<void(Event)>& post) {
  KernelNames& names = *state.kernel_names;
  size_t checks_left = 0;
  for (Duration pause = kIdleSamplePause; SleepUnlessInterrupted(pause);) {
    pause = kIdleSamplePause;
    const size_t entries = names.size();
    checks_left =
        std::min(checks_left + kChecksPerEntry * names.TakeAddedCount(), kChecksPerEntry * entries);
    if (entries < kMinEntriesToEvict || checks_left < kSampleEntries) continue;
    size_t stale = 0;
    for (const KernelNames::Known& entry : names.NextSample(kSampleEntries)) {
      if (!InterruptionStatus().ok()) return;
      if (!IsStaleEntry(state, entry)) continue;
      ++stale;
      names.MarkRemoved(entry.name);
      post({Event::Kind::kEvict, {.inode = entry.inode, .type = entry.type}, entry.name});
    }
    checks_left -= kSampleEntries;
    if (stale * kChecksPerEntry >= kSampleEntries)
      pause = kBusySamplePause;
    else
      checks_left /= 2;
  }
}

}  // namespace appendfs::fuse
