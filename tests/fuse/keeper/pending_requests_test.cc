#include "fuse/keeper/pending_requests.h"

#include <gtest/gtest.h>
#include <linux/fuse.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "fuse/files/handle_journal.h"
#include "tests/client/restart/killable_memory.h"

namespace appendfs::fuse {
namespace {

std::string KernelRequest(uint64_t id, uint32_t opcode = FUSE_WRITE) {
  const std::string body(id, 'x');
  const fuse_in_header header = {
      .len = static_cast<uint32_t>(sizeof header + body.size()), .opcode = opcode, .unique = id};
  return std::string(reinterpret_cast<const char*>(&header), sizeof header) + body;
}

struct FakeDaemon {
  explicit FakeDaemon(KillableMemory& memory) : records(memory.Open()) {}

  // Leaves the request in a buffer, as read(2) does.
  void ReadInto(uint64_t buffer, const std::string& request) {
    std::ranges::copy(request, records->Reserve({RecordKind::kRequestBuffer, buffer}, 200).begin());
  }

  std::vector<std::string> Recover(const std::set<uint64_t>& waiting) {
    requests.Recover([&](uint64_t id) { return waiting.contains(id); });
    HandleJournal::EraseUnused(journal);
    std::vector<std::string> recovered;
    while (auto request = requests.TakeRecovered()) recovered.push_back(*request);
    return recovered;
  }

  const std::unique_ptr<SharedRecords> records;
  RestartJournal journal{*records};
  PendingRequests requests{journal};
};

TEST(PendingRequests, DeathAtEachStoreOfATakeover_EachWaitingRequestIsRecoveredOnce) {
  KillableMemory memory;
  FakeDaemon first(memory);
  first.ReadInto(1, KernelRequest(8));                // only read
  first.ReadInto(2, KernelRequest(4));                // answered
  first.ReadInto(3, KernelRequest(10, FUSE_FORGET));  // needs no reply
  first.ReadInto(4, KernelRequest(6));                // parked, and still in its buffer
  for (const uint64_t parked : {2, 6}) {
    first.requests.OnRead(KernelRequest(parked));
    first.requests.OnServed(KernelRequest(parked));
  }

  const std::set<uint64_t> waiting = {2, 6, 8, 10};
  const std::vector<std::string> expected = {KernelRequest(2), KernelRequest(6), KernelRequest(8)};
  FakeDaemon second(memory);
  for (KillableMemory& left :
       memory.DeathsDuring(*second.records, [&] { second.Recover(waiting); }))
    EXPECT_EQ(FakeDaemon(left).Recover(waiting), expected);
}

TEST(HandleJournal, OpenWithoutReply_LeavesNoHandle) {
  KillableMemory memory;
  FakeDaemon first(memory);
  HandleJournal(first.journal, 1).SaveOpened({.inode = InodeId(5), .request = 2});
  HandleJournal(first.journal, 2).SaveOpened({.inode = InodeId(5), .request = 4});
  first.ReadInto(1, KernelRequest(4, FUSE_OPEN));

  FakeDaemon second(memory);
  second.Recover({4});
  const std::vector<HandleJournal::Opened> handles = HandleJournal::LoadAll(second.journal);
  ASSERT_EQ(handles.size(), 1u);
  EXPECT_EQ(handles[0].id, 1u);
}

TEST(HandleJournal, DeathDuringWrite_PositionAdvancesExactlyIfTheRecordIsQueued) {
  KillableMemory memory;
  FakeDaemon first(memory);
  const HandleJournal handle(first.journal, 1);
  const WritePosition before(/*from_empty=*/true);
  WritePosition after = before;
  after.OnQueued(WritePosition::WriteKind::kAppend, 0, 3);
  handle.SaveOpened({.inode = InodeId(5), .request = 2});
  handle.SavePosition(before);
  first.ReadInto(1, KernelRequest(4));

  for (KillableMemory& left : memory.DeathsDuring(*first.records, [&] {
         handle.SavePosition(4, before, after);
         first.journal.queue.Add(InodeId(5), std::nullopt, "abc", {.request = 4, .handle = 1},
                                 Duration::zero());
       })) {
    FakeDaemon second(left);
    second.Recover({4});
    second.journal.queue.Recover();
    const WritePosition position = HandleJournal(second.journal, 1).LoadPosition().value_or(after);
    EXPECT_EQ(position.Encode().next, second.journal.queue.QueuedFiles().empty() ? 0u : 3u);
  }
}

TEST(HandleJournal, DeathWhileTheRemainderIsQueued_KeepsEachByteOnce) {
  KillableMemory memory;
  FakeDaemon first(memory);
  const HandleJournal handle(first.journal, 1);
  handle.SaveOpened({.inode = InodeId(5), .request = 2});
  handle.SaveRemainder(4, {"old"}, {"line\nrest", 7, 8});

  for (KillableMemory& left : memory.DeathsDuring(*first.records, [&] {
         first.journal.queue.Add(InodeId(5), std::nullopt, "line\n",
                                 {.handle = 1, .is_from_remainder = true}, Duration::zero());
       })) {
    FakeDaemon second(left);
    second.Recover({});
    second.journal.queue.Recover();
    const LineBuffer::Remainder held = HandleJournal(second.journal, 1).RestoreRemainder();
    EXPECT_EQ(held.bytes, second.journal.queue.QueuedFiles().empty() ? "line\nrest" : "rest");
    EXPECT_EQ(held.owner, 7u);
    EXPECT_EQ(held.observer, 8);
  }
}

}  // namespace
}  // namespace appendfs::fuse
